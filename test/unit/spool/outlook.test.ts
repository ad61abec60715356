import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "./harness.ts";

const HOUR = 3_600_000;

function publishFor(h: Harness, seconds: number, perSecond: number, subject = "t"): void {
  for (let second = 0; second < seconds; second++) {
    for (let i = 0; i < perSecond; i++) h.publish(subject, "reading");
    h.spool.upkeep();
    h.advance(1000);
  }
}

function assertForecast(h: Harness, reason: string, delay: number): void {
  const next = h.spool.state.nextDiscard;
  equal(next?.reason, reason);
  ok(Math.abs(next.delay - delay) <= 0.03 * delay, `${next.delay} ms, expected ${delay}`);
}

test("the forecast names the limit that the backlog reaches first, and discarding begins then", () => {
  const h = new Harness({ maxAge: 24 * HOUR, maxBytes: 2 ** 30 });
  equal(h.spool.state.nextDiscard, null);
  publishFor(h, 100, 1);
  assertForecast(h, "maxAge", 24 * HOUR - 100_000);
  h.reload({ maxBytes: 5 * h.spool.state.bytes });
  assertForecast(h, "maxBytes", 400_000);
  h.reload({ maxMsgs: 300 });
  assertForecast(h, "maxMsgs", 200_000);
  publishFor(h, 200, 1);
  deepEqual([h.spool.state.discarded.maxMsgs, h.spool.state.lastLossAge], [0, null]);
  publishFor(h, 1, 1);
  deepEqual([h.spool.state.discarded.maxMsgs, h.spool.state.lastLossAge], [1, 1000]);
  publishFor(h, 700, 1);
  deepEqual(h.spool.state.nextDiscard, { reason: "maxMsgs", delay: 0 });
});

test("the forecast follows the present rate, and not the average of the outage", () => {
  const h = new Harness({ maxMsgs: 100_000 }, 1, 1 << 20);
  publishFor(h, 900, 1);
  publishFor(h, 610, 10);
  assertForecast(h, "maxMsgs", ((100_000 - 7000) / 10) * 1000);
});

test("a backlog from before a restart has a forecast at once", () => {
  const h = new Harness({ maxAge: 24 * HOUR });
  publishFor(h, 1, 5);
  h.restart("stop", 20 * HOUR);
  assertForecast(h, "maxAge", 4 * HOUR);
});

test("a link that keeps up has no forecast, and one whose messages wait has", () => {
  const h = new Harness({ maxAge: HOUR, maxMsgs: 100_000 });
  h.connect("t");
  for (let i = 0; i < 30; i++) {
    publishFor(h, 1, i + 1);
    equal(h.spool.state.nextDiscard, null);
    h.confirm();
  }
  publishFor(h, 60, 1, "unwanted");
  assertForecast(h, "maxAge", HOUR - 60_000);
});
