/**
 * Loads `test/simulated/lines` of a built checkout. Each build brings its own, because that code uses the
 * server's internals. All share one virtual clock, so two builds can be the ends of one link.
 */
import { registerHooks } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type * as clients from "../../../simulated/lines/client.ts";
import type * as lines from "../../../simulated/lines/line.ts";
import type * as sites from "../../../simulated/lines/site.ts";

/** The next release loads these members from this one, so they must keep their signatures. */
export type Harness = Pick<typeof sites, "startSimulated" | "connectOver" | "stopAll"> &
  Pick<typeof lines, "Line"> &
  Pick<typeof clients, "Client" | "Tally">;

const CLOCK = new URL("../../../simulated/lines/virtual-time.js", import.meta.url).href;
registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier.endsWith("/virtual-time.js") ? CLOCK : specifier, context),
});

async function loadHarness(root: string): Promise<Harness> {
  const folder = join(root, "dist/test/simulated/lines");
  const load = (name: string) => import(pathToFileURL(join(folder, name)).href);
  // `site.js` comes first, because it replaces the timers before it loads the server.
  return { ...(await load("site.js")), ...(await load("line.js")), ...(await load("client.js")) };
}

/** Loads the two checkouts that the process's arguments name. */
export async function loadBuilds(): Promise<Record<"older" | "newer", Harness>> {
  const [older, newer] = process.argv.slice(2);
  if (older === undefined || newer === undefined)
    throw new Error("name two built checkouts, the older first");
  return { older: await loadHarness(older), newer: await loadHarness(newer) };
}
