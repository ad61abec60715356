/** The dial loop and the timer class, on virtual time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { DialLoop } from "../../../src/server/dial-loop.ts";
import { Timer } from "../../../src/runtime/timer.ts";
import { VirtualClock } from "../../../src/testing/index.ts";
import type { Wire } from "../../../src/transports/wire.ts";

function rig(retries = Infinity) {
  const clock = new VirtualClock(0);
  const state = { attempts: new Array<number>(), ended: 0, isWanted: true };
  const runtime = { clock: clock.asClock(), random: () => 0 };
  const loop = new DialLoop(runtime, [{ host: "hub", port: 1 }], {
    policy: () => ({ delay: 100, jitterMax: 0, lossDelay: 500, lossJitter: 0, retries }),
    attempt: () => void state.attempts.push(clock.now),
    isWanted: () => state.isWanted,
    ended: () => void state.ended++,
  });
  loop.start(10);
  clock.run(10);
  return { clock, loop, state };
}

test("the loop pauses after a failure and after a lost link, and redial skips the pause", () => {
  const { clock, loop, state } = rig();
  loop.failed("refused");
  clock.run(100);
  loop.connected();
  loop.up();
  loop.down("lost");
  clock.run(500);
  loop.failed("refused");
  loop.redial();
  clock.run(0);
  assert.deepEqual(state.attempts, [10, 110, 610, 610]);
});

test("the loop ends once when no retries are left, and leaves no timer", () => {
  const { clock, loop, state } = rig(1);
  loop.failed("refused");
  clock.run(100);
  loop.failed("refused");
  loop.end();
  assert.deepEqual([state.attempts, state.ended, clock.pending], [[10, 110], 1, 0]);
});

test("the loop ends instead of dialling a link that is no longer wanted", () => {
  const { clock, loop, state } = rig();
  loop.failed("refused");
  state.isWanted = false;
  clock.run(1000);
  assert.deepEqual([state.attempts, state.ended], [[10], 1]);
});

test("a connection that opens after the loop was stopped is destroyed", async () => {
  const { loop } = rig();
  let destroyed = 0;
  const wire = { destroy: () => void destroyed++ } as Partial<Wire> as Wire;
  const connecting = loop.connect(Promise.resolve({ wire, upgrade: null }), assert.fail);
  loop.end();
  assert.equal(await connecting, null);
  assert.equal(destroyed, 1);
});

test("each setting of a timer replaces the last, and a repeating one can cancel itself", () => {
  const clock = new VirtualClock(0);
  const fired: number[] = [];
  const fire = (): void => {
    if (fired.push(clock.now) === 3) timer.cancel();
  };
  const timer = new Timer(fire, { clock: clock.asClock() }).after(5).after(20);
  clock.run(30);
  timer.every(10);
  clock.run(100);
  assert.deepEqual([fired, timer.isSet, clock.pending], [[20, 40, 50], false, 0]);
});

test("a delay that setTimeout cannot hold does not fire at once", async () => {
  const timer = new Timer(() => assert.fail("fired early")).after(2 ** 32);
  await sleep(10);
  assert.ok(timer.isSet);
  timer.cancel();
});
