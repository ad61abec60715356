/** The queue of links' deadlines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isOpen } from "../../../src/core/index.ts";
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
