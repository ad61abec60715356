/** A leaf node with five remotes, of which one breaks, for the dashboard's tests and screenshot. */
import { rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Server, startServer } from "../../../src/server/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { issue, saved } from "../../unit/transports/x509.ts";

export const TOKEN = "open sesame ✓";
const HUBS = ["analytics", "billing", "eu-central", "firmware", "us-east"];

export interface Site {
  readonly leaf: Server;
  readonly hubs: readonly Server[];
  readonly url: string;
  /** Gives one hub an expired certificate, and makes the leaf node connect to it again. */
  readonly expire: (name: string) => Promise<void>;
  readonly stop: () => Promise<void>;
}

export async function startSite(): Promise<Site> {
  const folder = directory();
  const ca = issue({ subject: "/CN=test ca" });
  const tlsFor = (days: number) =>
    saved(
      issue({ subject: "/CN=hub", altNames: ["IP:127.0.0.1"], issuer: ca, days }),
      folder,
      `hub${days}`,
    );
  const tls = tlsFor(2);
  const hubs = await Promise.all(
    HUBS.map((serverName) => startServer({ serverName, leafnodes: { port: -1, tls } })),
  );
  for (const [i, hub] of hubs.entries()) hub.subscribe(`${HUBS[i]}.>`, () => {});
  const caFile = saved(ca, folder, "ca").certFile;
  const leaf = await startServer({
    streamsInMemory: true,
    serverName: "factory-lyon",
    httpPort: -1,
    ui: { token: TOKEN, keepHistory: true },
    jetstream: { enabled: true, domain: "lyon" },
    leafnodes: {
      reconnect: 12_000,
      remotes: hubs.map((hub, i) => ({
        url: hub.leafUrl,
        tls: { caFile },
        firstInfoTimeout: 60_000,
        denyExports: ["secret.>"],
        spool: { subjects: [`${HUBS[i]}.>`], store: "memory" },
      })),
    },
  });
  await leaf.ready({ links: true, timeout: 180_000 });
  const url = `${leaf.monitoringUrl}/ui/`;
  const expire = async (name: string): Promise<void> => {
    // The dashboard must have seen the link up, to know the hub's name.
    while (!(await (await fetch(`${url}api/links?q=${name}`)).text()).includes(name))
      await sleep(50);
    const index = HUBS.indexOf(name);
    await hubs[index]?.update({ leafnodes: { tls: tlsFor(-0.01) } });
    leaf.remotes.disable(index + 1);
    leaf.remotes.enable(index + 1);
  };
  const stop = async (): Promise<void> => {
    await Promise.all([leaf, ...hubs].map((server) => server.stop()));
    rmSync(folder, { recursive: true, force: true });
  };
  return { leaf, hubs, url, expire, stop };
}
