/** The files of examples/monitoring, and servers that have every metric which those files use. */
import { readFileSync } from "node:fs";
import type { TestContext } from "node:test";
import { type Server, startServer } from "../../../src/server/index.ts";
import { repoPath } from "../../support/root.ts";

export interface Panel {
  readonly type: string;
  readonly title: string;
  readonly targets: readonly { expr: string; legendFormat: string }[];
}

interface Dashboard {
  readonly templating: { readonly list: readonly { type: string; query: string }[] };
  readonly panels: readonly Panel[];
}

export const EXAMPLES = repoPath("examples/monitoring");

export const example = (name: string): string => readFileSync(`${EXAMPLES}/${name}`, "utf8");

/** `panels` show single servers. The rows below them have the panels of a fleet and of its fronts. */
export function grafanaDashboard(): Dashboard & { readonly fleetPanels: readonly Panel[] } {
  const { templating, panels } = JSON.parse(example("grafana-dashboard.json")) as Dashboard;
  const firstRow = panels.findIndex(({ type }) => type === "row");
  const fleetPanels = panels.slice(firstRow).filter(({ type }) => type !== "row");
  return { templating, panels: panels.slice(0, firstRow), fleetPanels };
}

/** A hub and a leaf node, each with a spool for the other. The leaf node has a mirror and a login that expires. */
export async function startServers(t: TestContext): Promise<Server[]> {
  const spool = (subject: string) => ({ store: "memory" as const, subjects: [subject] });
  const hub = await startServer({
    httpPort: -1,
    authenticate: () => ({ name: "edge", expires: Date.now() + 30 * 86_400_000 }),
    leafnodes: {
      port: -1,
      spools: [
        { name: "edge", ...spool("down.>") },
        { name: "away", ...spool("away") },
      ],
    },
  });
  t.after(() => hub.stop());
  hub.publish("away", "a backlog");
  const leaf = await startServer({
    streamsInMemory: true,
    serverName: "edge",
    httpPort: -1,
    jetstream: { enabled: true },
    leafnodes: { remotes: [{ url: hub.leafUrl, spool: spool("up.>") }] },
  });
  t.after(() => leaf.stop());
  await leaf.ready({ links: true });
  for (const stream of [{ name: "O" }, { name: "M", mirror: { name: "O" } }]) {
    const config = JSON.stringify({ ...stream, storage: "memory" });
    await leaf.request(`$JS.API.STREAM.CREATE.${stream.name}`, config, { timeout: 60_000 });
  }
  return [hub, leaf];
}
