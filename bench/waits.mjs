/**
 * How long a client of one account waits for its PONG while another account, or an operator, asks for something that
 * grows with the number of subscriptions or connections: Frond beside nats-server. Writes `bench/waits.md`.
 *
 *   node bench/waits.mjs [WORDS…]     only rows whose name holds one of these; other rows stay as they are
 *
 * To add a row: one entry in `waits/index.mjs`.
 */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { Worker } from "node:worker_threads";
import { machine } from "./lib/report.mjs";
import { freePort, frondSide, natsSide, startServer } from "./lib/servers.mjs";
import { openClient } from "./load/raw-client.mjs";
import { manySubscriptions, SUBSCRIPTIONS, WAITS } from "./waits/index.mjs";

/**
 * @typedef {import("./lib/servers.mjs").Side} Side
 * @typedef {import("./waits/index.mjs").Wait} Wait
 * @typedef {{ run: (wait: Wait) => Promise<number[]>, end: () => Promise<void> }} Stage
 */

const ROUNDS = 3;
const QUIET_MS = 200;
/** Allowed: twice what clients of the reference wait, or this. */
const FREE_MS = 25;

/** @param {Side} side @returns {Promise<Stage>} */
async function stageOf(side) {
  const ports = { leaf: await freePort(), monitor: await freePort() };
  const server = await startServer(
    side,
    `http: "127.0.0.1:${ports.monitor}"
leafnodes { host: 127.0.0.1, port: ${ports.leaf}, compression: off }
accounts {
  A {
    users: [{ user: a, password: a }, { user: a2, password: a }]
    imports: [{ service: { account: SLOW, subject: ask }, to: slow }]
  }
  SLOW { users: [{ user: slow, password: slow }], exports: [{ service: ask }] }
  B { users: [{ user: b, password: b }] }
  SYS { users: [{ user: s, password: s }] }
}
system_account: SYS`,
  );
  const { port } = server;
  const client = await openClient(port, { user: "a", pass: "a" });
  await client.exchange(manySubscriptions(SUBSCRIPTIONS));
  const system = await openClient(port, { user: "s", pass: "s" });
  const workerData = { port, login: { user: "b", pass: "b" } };
  const thread = new Worker(new URL("load/ping-thread.mjs", import.meta.url), { workerData });
  await once(thread, "message");
  const times = async () => {
    await new Promise((resolve) => setTimeout(resolve, QUIET_MS));
    thread.postMessage("?");
    const [all] = await once(thread, "message");
    return all;
  };
  return {
    run: async (wait) => {
      await times();
      await wait.run({ ...ports, port, client, system });
      return times();
    },
    end: async () => {
      await thread.terminate();
      client.close();
      system.close();
      await server.stop();
    },
  };
}

/**
 * The least of the rounds' worst and 99th percentiles: what else runs on the machine only adds to them.
 * @param {number[][]} rounds
 */
function summary(rounds) {
  const sorted = rounds.map((times) => times.toSorted((a, b) => a - b));
  const least = (/** @type {number} */ share) =>
    Math.min(...sorted.map((times) => times[Math.ceil(times.length * share) - 1] ?? 0));
  return { worst: least(1), p99: least(0.99) };
}

const file = fileURLToPath(new URL("results/waits.md", import.meta.url));
const words = process.argv.slice(2);
const isChosen = (/** @type {Wait} */ { name }) =>
  words.length === 0 || words.some((word) => name.includes(word));
const before = readFileSync(file, "utf8").split("\n");
const [ours, theirs] = [frondSide(process.execPath, []), natsSide()];
const [frond, nats] = [await stageOf(ours), await stageOf(theirs)];
const lines = [
  "| meanwhile | Frond, worst | 99 % | nats-server, worst | 99 % | allowed |",
  "| --- | --- | --- | --- | --- | --- |",
];
let isMet = true;
for (const wait of WAITS) {
  const start = `| ${wait.name} `;
  if (!isChosen(wait)) {
    lines.push(...before.filter((line) => line.startsWith(start)));
    continue;
  }
  // The first time compiles it.
  await frond.run(wait);
  await nats.run(wait);
  /** @type {[number[][], number[][]]} */
  const rounds = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    rounds[0].push(await frond.run(wait));
    rounds[1].push(await nats.run(wait));
  }
  const [mine, other] = rounds.map(summary);
  if (mine === undefined || other === undefined) continue;
  const allowed = Math.max(FREE_MS, 2 * other.worst);
  const isFine = mine.worst <= allowed;
  isMet &&= isFine;
  const ms = (/** @type {number} */ time) => `${time.toFixed(1)} ms`;
  const limit = `${ms(allowed)}${isFine ? "" : " **missed**"}`;
  const cells = [ms(mine.worst), ms(mine.p99), ms(other.worst), ms(other.p99), limit];
  lines.push(`${start}| ${cells.join(" | ")} |`);
  console.log(lines.at(-1));
}
await frond.end();
await nats.end();
const text = `# How long others wait

\`node bench/waits.mjs\` gives one account ${SUBSCRIPTIONS} subscriptions and asks for what grows with them, while a client of
another account sends one PING after the other. The table says how long its PONGs took: the best of ${ROUNDS} rounds, as
whatever else runs on the machine only adds to it. Clients of Frond may wait twice as long as those of \`nats-server\`, or
${FREE_MS} ms, whichever is more.

Frond ${ours.version}, nats-server ${theirs.version}; ${machine()}.

${lines.join("\n")}
`;
writeFileSync(file, text);
process.exit(isMet ? 0 : 1);
