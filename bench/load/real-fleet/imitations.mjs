/** Runs the imitated devices of `load/imitation` in as many processes as they need. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

/** @typedef {{ linkedAt: Record<string, number>, longestPing: number }} History */

/** A device has up to three connections, and a process may have few files. */
const DEVICES_A_PROCESS = 5000;
const POLL_MS = 250;

/**
 * Each device knows all hosts, and each host is the first choice of an equal share.
 * @param {{ imitation: string, dir: string, names: string[], leafPort: number }} job
 * @param {{ roundTrip: number, backlog: number, spread: number, interval?: number }} shape
 */
export async function imitatedDevices(
  { imitation, dir, names, leafPort },
  { roundTrip, backlog, spread, interval },
  hosts = ["127.0.0.1"],
) {
  const length = Math.ceil((hosts.length * names.length) / DEVICES_A_PROCESS);
  const children = Array.from({ length }, (_, i) => {
    const [from, to] = [i, i + 1].map((n) => Math.round((n * names.length) / length));
    const share = {
      dir,
      hosts,
      port: leafPort,
      from,
      to,
      rtt: roundTrip,
      backlog,
      spread,
      interval,
    };
    const child = spawn(imitation, [JSON.stringify(share)], { stdio: ["pipe", "pipe", "inherit"] });
    return { child, lines: createInterface({ input: child.stdout })[Symbol.asyncIterator]() };
  });
  /** Returns the answer of each process. @param {string} order */
  const ask = (order) =>
    Promise.all(
      children.map(async ({ child, lines }) => {
        child.stdin.write(`${order}\n`);
        const { done, value } = await lines.next();
        if (done) throw new Error("a process of imitations has ended");
        return JSON.parse(value);
      }),
    );
  /** Returns the sums of the counters. @param {"count" | "return" | "keepReading" | "stopReading"} order */
  const tell = async (order) => {
    /** @type {Record<string, number>} */
    const sums = { refused: 0, repeated: 0 };
    for (const counters of await ask(order))
      for (const [name, count] of Object.entries(counters))
        sums[name] = (sums[name] ?? 0) + Number(count);
    return sums;
  };
  await tell("count");
  return {
    tell,
    counts: () => tell("count"),
    /** @returns {Promise<History[]>} */
    histories: async () => (await ask("histories")).flat(),
    async comeBack() {
      let counts = await tell("return");
      while (counts["waiting"] !== 0) counts = await sleep(POLL_MS).then(() => tell("count"));
      return counts;
    },
    stop() {
      for (const { child } of children) child.stdin.end();
      return Promise.all(children.map(({ child }) => once(child, "exit")));
    },
  };
}
