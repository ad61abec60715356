/** A program written against this release. It must compile against every later one. */
import { startServer } from "frond";
import { FleetManager } from "frond/fleet";

const server = await startServer({
  serverMetadata: { "frond.sync": "always", "frond.confine": "telemetry.*.>" },
});
const fleet = new FleetManager(await server.connect());
await fleet.request("lamp-1", "toggle", "", { id: "once", noAnswer: true });

type Result = [boolean | undefined, string | undefined];
export const results = (await fleet.results("once")).map(
  (row): Result => [row.sent_only, row.hint],
);

const { devices, retention } = await fleet.list();
export const hashes: (string | undefined)[] = devices.map((row) => row.config_hash);
/** Programs build this type by hand in their own tests, so a new member must be optional. */
export const spans: (typeof retention)[] = [retention, { span: 1, expected: 2, max_age: 3 }];
