/** The queue of links' deadlines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isOpen } from "../../../../src/core/index.ts";
import { Rig } from "../rig.ts";

test("a deadline that stays due does not keep the engine busy", () => {
  const rig = new Rig({ pingInterval: 1000 });
  const link = rig.client("PING\r\n");
  let asked = 0;
  // Set again whenever it is taken away.
  Object.defineProperty(link.deadlines, "resume", { get: () => (asked++, rig.now), set: () => {} });
  link.deadlines.schedule();
  rig.now += 10;
  rig.engine.advance(rig.now);
  assert.ok(asked > 0 && asked < 100, `asked ${asked} times`);
});

test("short deadlines of a link, set again and again, leave nothing in the queue of deadlines", () => {
  const rig = new Rig({ pingInterval: 1000 });
  const { engine } = rig;
  const link = rig.client("PING\r\n");
  const until = rig.now + 5000;
  while (rig.now < until) {
    link.deadlines.resume = rig.now + 5;
    link.deadlines.schedule();
    rig.now += 5;
    rig.send(link, "PONG\r\n");
    engine.advance(rig.now);
  }
  link.deadlines.resume = 0;
  for (let i = 0; i < 4; i++) {
    rig.now += 1000;
    rig.send(link, "PONG\r\n");
    engine.advance(rig.now);
  }
  assert.ok(isOpen(link));
  assert.ok(
    engine.scheduler.timers.pending.length <= 4,
    `${engine.scheduler.timers.pending.length} deadlines of one link`,
  );
});

test("a server with many idle links sends their PINGs together, one in each interval", () => {
  const interval = 120_000;
  const rig = new Rig({ pingInterval: interval, pingMax: 100 });
  const runUntil = (end: number): number => {
    let wakeUps = 0;
    for (; (rig.engine.nextDeadline() ?? end) < end; wakeUps++)
      rig.engine.advance((rig.now = Math.max(rig.now, rig.engine.nextDeadline() ?? end)));
    rig.now = end;
    return wakeUps;
  };
  const links = Array.from({ length: 2000 }, () => {
    runUntil(rig.now + 59);
    return rig.client("PING\r\n");
  });
  runUntil(rig.now + 2 * interval);
  const before = links.map((link) => link.pingsOut);
  const wakeUps = runUntil(rig.now + 5 * interval);
  assert.ok(wakeUps <= 5 * 128, `${wakeUps} wake-ups`);
  assert.deepEqual(new Set(links.map((link, i) => link.pingsOut - (before[i] ?? 0))), new Set([5]));
});
