/**
 * Counts the requests and bytes of a hub that sources 1,000 idle sites while other leaf nodes connect,
 * on two built checkouts. It exits with 1 if the newer needs more, or if a site counts an API error.
 *
 *     node dist/test/upgrade/counts/mirrors/idle.js OLDER NEWER
 */
import { equal } from "node:assert/strict";
import type { Line } from "../../../simulated/lines/line.ts";
import { clock, run, runUntil, seedMathRandom } from "../../../simulated/lines/virtual-time.ts";
import { type Harness, loadBuilds } from "../links/harness.ts";
import { Network, type Node } from "./network.ts";
import { HOUR, MINUTE, SECOND } from "./plan.ts";
import { type IdleCost, idleFaultsOf } from "./verdict.ts";

const SITES = 1000;
const ROUND_TRIPS = [20, 200, 600];
/** The seconds after each connect. A follower's wait for a heartbeat ends only in the longer pauses. */
const PAUSES = [...Array<number>(20).fill(1), ...Array<number>(5).fill(2)];

/** The API requests that the sites have served and refused since their start. */
async function apiCounts(sites: readonly Node[]): Promise<{ total: number; errors: number }> {
  const sum = { total: 0, errors: 0 };
  const answers = sites.map(({ client }) => client.subscribe("counts"));
  for (const { client } of sites) client.publish("$JS.API.INFO", "", "counts");
  await run(SECOND);
  for (const { messages } of answers) {
    const { api } = JSON.parse(messages[0]?.body ?? "");
    sum.total += api.total;
    sum.errors += api.errors;
  }
  return sum;
}

/**
 * Each site may send only on its own subjects, so it receives only the hub's subscriptions to those.
 * Otherwise this process would hold a million subscriptions.
 */
function hubSettings(names: readonly string[]): string {
  const users = names.map((name) => {
    const publish = JSON.stringify([`from.${name}.>`, `$JSC.R.*.*.${name}.>`]);
    return `{ user: ${name}, password: p, permissions { publish: ${publish} } }`;
  });
  return `feature_flags { js_api_reply_v2: true }, no_auth_user: office
    authorization { users: [{ user: office, password: p }, ${users.join(",")}] }`;
}

async function measure(build: Harness): Promise<IdleCost> {
  await run(HOUR - (clock.now % HOUR));
  seedMathRandom(1);
  const network = new Network(build);
  const names = Array.from({ length: SITES }, (_, n) => `site${n}`);
  const incoming = "isolate_leafnode_interest: true";
  const hub = await network.start(build, "hub", null, { top: hubSettings(names), incoming });
  const [sites, lines]: [Node[], Line[]] = [[], []];
  for (const [n, name] of names.entries()) {
    const line = network.line({ up: 1000, roundTrip: ROUND_TRIPS[n % ROUND_TRIPS.length] ?? 0 });
    const site = await network.start(build, name, { to: hub, line, user: name });
    await site.client.api(`STREAM.CREATE.${name}`, { name, subjects: ["data"], storage: "memory" });
    sites.push(site);
    lines.push(line);
  }
  await network.connect();
  const copies = hub.client.subscribe("copy");
  const republish = { src: "data", dest: "copy" };
  const sources = names.map((name) => ({
    name,
    external: { api: `$JS.${name}.API`, deliver: `from.${name}` },
  }));
  await hub.client.api("STREAM.CREATE.T", { name: "T", storage: "memory", republish, sources });
  const publishEverywhere = async (round: number): Promise<number> => {
    for (const [n, { client }] of sites.entries())
      client.publish("data", `{"n":${round * SITES + n}}`);
    await runUntil(() => copies.count === (round + 1) * SITES, MINUTE);
    return (round + 1) * SITES - copies.count;
  };
  equal(await publishEverywhere(0), 0, "each source works");
  // This gives all heartbeats one phase, so that none falls on either end of the measured time.
  equal(await publishEverywhere(1), 0);
  await run(3 * SECOND);

  const bytes = (): number => lines.reduce((sum, line) => sum + line.bytes, 0);
  const first = await apiCounts(sites);
  const bytesAtFirst = bytes();
  for (const pause of PAUSES) {
    void network.visit(hub);
    await run(pause * SECOND);
  }
  equal(hub.server.engine.account("$G").leaves.size, SITES + 1, "the last visitor has a link");
  const spent = bytes() - bytesAtFirst;
  const last = await apiCounts(sites);
  const missing = await publishEverywhere(2);
  await network.stop();
  // The second count includes the requests of the first.
  return { requests: last.total - first.total - SITES, errors: last.errors, bytes: spent, missing };
}

const { older, newer } = await loadBuilds();
const [before, after] = [await measure(older), await measure(newer)];
for (const count of ["requests", "errors", "bytes"] as const)
  console.log(`  ${count}: ${before[count]} -> ${after[count]}`);
const faults = idleFaultsOf(before, after);
for (const fault of faults) console.log(`  FAULT   ${fault}`);
process.exit(faults.length === 0 ? 0 : 1);
