/**
 * Random systems on virtual time: `npm run sim -- --count 1000` runs a thousand histories. One that breaks a rule is
 * made short and printed with its seed.
 *
 *   --count N       how many (25)
 *   --first N       the first seed (1)
 *   --bursts        fast publishers and slower receivers, in place of faults
 *   --large         with --bursts: messages up to 1 MB, long fast lines, any max_pending
 *   --gateways      super-clusters of two to four clusters, with crashes and partitions
 *   --replay JSON   one history as a failure printed it, with the servers' logs
 */
import { parseArgs } from "node:util";
import { runFlow } from "../../dist/test/simulated/sim/swarm/flow-control.js";
import { runSuperCluster } from "../../dist/test/simulated/sim/swarm/super-cluster.js";
import { playSwarm, runSwarm } from "../../dist/test/simulated/sim/swarm/swarm.js";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "25" },
    first: { type: "string", default: "1" },
    bursts: { type: "boolean", default: false },
    large: { type: "boolean", default: false },
    gateways: { type: "boolean", default: false },
    replay: { type: "string" },
  },
});
/** @type {import("../../dist/test/simulated/sim/swarm/system.js").Shape[]} */
const SHAPES = ["tree", "star", "chain", "twoHubs"];

if (values.replay !== undefined) {
  const { error, history } = playSwarm({ ...JSON.parse(values.replay), log: console.log });
  console.log(["", ...history, "", error?.message ?? "no rule is broken"].join("\n"));
  process.exit(error === null ? 0 : 1);
}

const first = Number(values.first);
const count = Number(values.count);
const failed = [];
let certain = 0;
const play = (/** @type {number} */ seed) =>
  values.gateways
    ? runSuperCluster(seed)
    : values.bursts
      ? runFlow({ seed, large: values.large }).messages
      : runSwarm({ seed, shape: SHAPES[seed % SHAPES.length] ?? "tree" }).certain;
for (let seed = first; seed < first + count; seed++) {
  try {
    certain += play(seed);
  } catch (error) {
    failed.push(seed);
    console.log(error instanceof Error ? error.message : error);
  }
  const done = seed - first + 1;
  if (done % 100 === 0 && done < count) console.log(`${done} histories, ${failed.length} failed`);
}
const seeds = failed.length === 0 ? "" : ` (seeds ${failed.join(", ")})`;
console.log(`${count} histories, ${certain} messages checked, ${failed.length} failed${seeds}`);
process.exit(failed.length === 0 ? 0 : 1);
