/** A program written against this release. It must compile against every later one. */
import { startServer } from "frond";
import { startLeaf } from "frond/browser";
import { FleetManager, type PruneOptions, type PruneReport } from "frond/fleet";

const spool = { subjects: [">"], prefix: "telemetry.a", timeKey: "published" };
const server = await startServer({
  serverMetadata: { site: "north" },
  leafnodes: {
    remotes: [{ url: "tls://hub", spool, fleet: { stripPrefix: true, configKeys: ["U"] } }],
  },
});
await startLeaf({ remotes: [{ url: "wss://hub", spool }] });

/** Programs build these types by hand in their own tests, so a new member must be optional. */
export let pruned: PruneReport = { deleted: 0, kept: 0, forgotten: 0, spared: 0, gaps: [] };
const all: PruneOptions = { results: 0, includeOpen: true };
const fleet = new FleetManager(await server.connect());
pruned = await fleet.prune(all);

type Facts = [number | undefined, number | undefined, string | undefined, string | undefined];
export const facts = (await fleet.list()).devices.map(
  (row): Facts => [row.config, row.unclean_stops, row.hub_url, row.last_error_time],
);
