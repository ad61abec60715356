/** A program written against this release. It must compile against every later one. */
import { startServer } from "frond";
import { FleetManager } from "frond/fleet";

const server = await startServer({
  serverMetadata: { "frond.sync": "always", "frond.sync_delay": "1s" },
});
const fleet = new FleetManager(await server.connect());
await fleet.request("lamp-1", "toggle", "", { id: "once", noAnswer: true });

export const needsAnswer: (boolean | undefined)[] = (await fleet.results("once")).map(
  (row) => row.needs_answer,
);
