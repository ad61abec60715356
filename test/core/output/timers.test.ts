/** The queue of links' deadlines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isOpen } from "../../../src/core/index.ts";
import { schedule } from "../../../src/core/runtime/schedule/deadlines.ts";
import { Rig } from "../rig.ts";

test("a deadline that stays due does not keep the engine busy", () => {
  const rig = new Rig({ pingInterval: 1000 });
  const link = rig.client("PING\r\n");
  let asked = 0;
  // Set again whenever it is taken away.
  Object.defineProperty(link, "resumeAt", { get: () => (asked++, rig.now), set: () => {} });
  schedule(rig.engine, link);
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
    link.resumeAt = rig.now + 5;
    schedule(engine, link);
    rig.now += 5;
    rig.send(link, "PONG\r\n");
    engine.advance(rig.now);
  }
  link.resumeAt = 0;
  for (let i = 0; i < 4; i++) {
    rig.now += 1000;
    rig.send(link, "PONG\r\n");
    engine.advance(rig.now);
  }
  assert.ok(isOpen(link));
  assert.ok(engine.output.timers.size <= 4, `${engine.output.timers.size} deadlines of one link`);
});
