/** A background tab runs its timers late, and the engine's work must not wait for them. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import type { BaseEngine } from "../../../src/core/index.ts";
import { EngineTimer } from "../../../src/runtime/engine-timer.ts";

test("work that is due is scheduled once, although an earlier timer has not fired", () => {
  let [deadline, scheduled] = [500, 0];
  const engine = { now: 0, nextDeadline: () => deadline, scheduler: { work: {} } };
  const timer = new EngineTimer(engine as BaseEngine, {
    now: () => engine.now,
    at: () => () => {},
    soon: () => (scheduled++, () => {}),
  });
  timer.update();
  deadline = engine.now = 2000;
  timer.update();
  timer.update();
  equal(scheduled, 1);
});
