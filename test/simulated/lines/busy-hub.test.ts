/** A fleet's device waits for a hub that is busy, and leaves one that has died in the middle of a handshake. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Random } from "../../../src/testing/simulator/random.ts";
import { type Accept, connectOver, MINUTE, SECOND, startSimulated, stopAll } from "./site.ts";
import { clock, run, runUntil, seedMathRandom } from "./virtual-time.ts";

const { Line } = await import("./line.ts");

/** The hub's answers in a handshake, in their order. */
const STEPS = ["first INFO", "answer on compression", "answer to the login"];

/** `delayOf` says how long the hub delays `step` on the leaf's nth connection. */
async function start(
  t: TestContext,
  step: string,
  delayOf: (n: number) => number,
  hosts = [1],
  fleet = "fleet { name: pump, store: memory }",
) {
  seedMathRandom(1);
  const line = new Line({ up: 10_000, roundTrip: 20 }, new Random(1));
  const log: string[] = [];
  const open = new Set<Parameters<Accept>[0]>();
  let accept: Accept | undefined;
  const slowly: Accept = (wire) => {
    open.add(wire);
    wire.whenClosed(() => open.delete(wire));
    const [writev, delay] = [wire.writev.bind(wire), delayOf(line.dials.length)];
    let [writes, freeAt] = [0, 0];
    wire.writev = (frames) => {
      if (STEPS[writes++] === step) freeAt = clock.now + delay;
      if (clock.now >= freeAt) return writev(frames);
      const copy = Buffer.concat(frames);
      clock.at(freeAt, () => void writev([copy]));
      return 0;
    };
    accept?.(wire);
  };
  const around: Parameters<typeof startSimulated>[1] = {
    log,
    listen: (_name, _port, one) => (accept = one),
    connect: (_, { timeoutMs }) => connectOver(line, timeoutMs, slowly),
  };
  const hub = await startSimulated(
    "leafnodes { port: 7422, no_advertise: true, authorization { timeout: 3600 } }",
    around,
  );
  const urls = hosts.map((host) => `"tls://192.0.2.${host}:7422"`).join();
  const leaf = await startSimulated(
    `leafnodes { remotes: [{ urls: [${urls}], ${fleet} }] }`,
    around,
  );
  t.after(() => stopAll([leaf, hub], log));
  const [remote] = leaf.remotes.all;
  ok(remote);
  const linksWithin = async (time: number): Promise<void> =>
    ok(await runUntil(() => remote.state === "up", time), log.join("\n"));
  return { dials: line.dials, open, remote, linksWithin };
}

const NEVER = 60 * MINUTE;
/** The longest time between two attempts while a step gets no answer. */
const LONGEST_RETRY: Record<string, number> = {
  "first INFO": 5 * SECOND,
  "answer on compression": 13 * SECOND,
  "answer to the login": 70 * SECOND,
};

for (const step of STEPS.slice(0, 2))
  test(`a leaf keeps its place while the ${step} takes 100 s, and takes that for no round trip`, async (t) => {
    const { dials, open, remote, linksWithin } = await start(t, step, () => 100 * SECOND);
    await linksWithin(101 * SECOND);
    // Without an INFO, the peer may be a balancer whose member is dead.
    if (step !== "first INFO") ok(dials.length <= 10, `${dials.length} connections`);
    ok(Number(remote.link?.paced?.line.patience) < 20 * SECOND);
    await run(5 * SECOND);
    deepEqual([open.size, remote.state, remote.flaps], [1, "up", 0]);
  });

test("a late answer to the login counts, unless another connection has logged in", async (t) => {
  const { dials, linksWithin } = await start(t, "answer to the login", () => 2800);
  await linksWithin(3 * SECOND);
  equal(dials.length, 1);
});

test("a dead connection does not delay the retry after the hub has closed a newer one", async (t) => {
  let delay = NEVER;
  const { dials, open, linksWithin } = await start(t, "answer on compression", () => delay);
  ok(await runUntil(() => dials.length === 3, MINUTE));
  await run(200);
  delay = 0;
  [...open].at(-1)?.destroy();
  await linksWithin(5 * SECOND);
});

for (const step of STEPS) {
  for (const hosts of [[1], [1, 2]])
    test(`a lost ${step} delays a leaf with ${hosts.length} addresses by at most 5 s`, async (t) => {
      const { open, linksWithin } = await start(t, step, (n) => (n === 1 ? NEVER : 0), hosts);
      await linksWithin(5 * SECOND);
      await run(5 * SECOND);
      equal(open.size, 1);
    });

  test(`while each ${step} is lost for 20 s, a device links as soon as a remote without fleet`, async (t) => {
    const timeToLink = async (fleet?: string): Promise<number> => {
      const began = clock.now;
      const delayOf = (): number => (clock.now < began + 20 * SECOND ? NEVER : 0);
      const { linksWithin } = await start(t, step, delayOf, [1], fleet);
      await linksWithin(2 * MINUTE);
      return clock.now - began;
    };
    const [device, plain] = [await timeToLink(), await timeToLink("")];
    ok(device <= plain + 2 * SECOND, `${device} ms against ${plain} ms`);
  });

  test(`without fleet, a missing ${step} closes the connection`, async (t) => {
    const { open, remote } = await start(t, step, () => NEVER, [1], "");
    ok(await runUntil(() => remote.attempts === 1, 3 * SECOND));
    await run(100);
    equal(open.size, 0);
  });

  test(`a missing ${step} is reported as a timeout, and a reload closes that connection`, async (t) => {
    const { open, remote } = await start(t, step, () => NEVER);
    ok(await runUntil(() => remote.attempts === 1, 3 * SECOND));
    deepEqual([remote.state, remote.lastFailure?.cause, remote.link], ["waiting", "timeout", null]);
    remote.replaceOptions(remote.options);
    await run(100);
    equal(open.size, 0);
  });

  test(`a hub that never sends its ${step} gets few open connections, and is tried again`, async (t) => {
    let delay = NEVER;
    const { open, linksWithin } = await start(t, step, () => delay);
    for (let i = 0; i < 70; i++, await run(10 * SECOND))
      ok(open.size <= 6, `${open.size} are open`);
    delay = 0;
    await linksWithin(LONGEST_RETRY[step] ?? 0);
  });
}
