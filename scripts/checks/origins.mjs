/**
 * Plays the generated mirrors and sources of `test/upgrade/origins` with real origins, on two builds. It fails
 * where the later build is worse. By default the builds are the previous release and this checkout.
 *
 *     node scripts/checks/origins.mjs [--before BUILD] [--after BUILD] [--limits] [SEED…]
 *
 * A BUILD is a built folder, a version or a commit. Without a SEED, the cases follow `FROND_SEED` and `FROND_SCALE`.
 * `--limits` prints the cases that have a defect with both builds, and plays them with nats-server as the target.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { twoBuilds } from "./builds.mjs";
import { olderServer, referenceServer } from "./reference.mjs";

/** @type {{ compare: (setup: object) => Promise<boolean> }} */
const { compare } = await import(
  new URL("../../dist/test/upgrade/origins/compare.js", import.meta.url).href
);
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { before: { type: "string" }, after: { type: "string" }, limits: { type: "boolean" } },
});
const wrong = positionals.find((word) => !/^[1-9]\d*$/.test(word));
if (wrong !== undefined) throw new Error(`a seed must be a positive integer: ${wrong}`);
// The servers are killed when this process exits.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

const { before, after } = twoBuilds(values);
const frond = (/** @type {import("./builds.mjs").Build} */ { root }) => [
  process.execPath,
  join(root, "dist/bin/frond-server.js"),
];
// One thread needs less CPU time while idle, and avoids the race of 2.10 that test/interop/servers.ts describes.
const nats = (/** @type {string | null} */ path) => ["env", "GOMAXPROCS=1", path];
const installing = { install: true };
console.log(`origins, ${before.version} to ${after.version}`);
const hasPassed = await compare({
  origins: {
    "2.10": nats(olderServer("v2.10", installing)),
    2.11: nats(olderServer("v2.11", installing)),
    2.12: nats(olderServer("v2.12", installing)),
    2.14: nats(olderServer("v2.14", installing)),
    2.15: nats(referenceServer(installing)),
    frond: frond(before),
  },
  before: frond(before),
  after: frond(after),
  showsLimits: values.limits === true,
  seeds: positionals.length > 0 ? positionals.map(Number) : undefined,
});
process.exit(hasPassed ? 0 : 1);
