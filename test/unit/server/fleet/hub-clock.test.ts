/** Expiry below hubs that misbehave: one whose clock is set back, and one that delivers expired commands. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { HubClock } from "../../../../src/fleet/device/hub-clock.ts";
import { emptyState } from "../../../../src/fleet/device/records.ts";

const [NOON, HOUR] = [1_800_000_000_000, 3_600_000];
const COMMAND = { streamSeq: 0, downtime: 0, hubTime: NOON, ttl: 60_000 };

test("a hub whose clock is set back does not expire its new commands", () => {
  const state = { ...emptyState(), last_seq: 1, last_time: NOON + HOUR };
  const clock = new HubClock({ now: () => 0, date: () => 0 }, state);
  clock.told(NOON + HOUR, null);
  clock.stamped(NOON, 2);
  equal(clock.judge(COMMAND), "valid");
});

test("a command with a TTL waits a while for the hub's time, and a request until that comes", () => {
  let now = 0;
  const clock = new HubClock({ now: () => now, date: () => 0 }, { ...emptyState(), max_age: -1 });
  const verdicts = () => [COMMAND, { ...COMMAND, streamSeq: 1 }].map((one) => clock.judge(one));
  clock.awaitedUntil = 5000;
  clock.stamped(NOON, 1);
  deepEqual(verdicts(), ["doubtful", "doubtful"]);
  now = 6000;
  deepEqual(verdicts(), ["valid", "doubtful"]);
  clock.told(NOON + HOUR, null);
  deepEqual(verdicts(), ["ttl", "ttl"]);
});

test("a date that is set back after a late start expires no command, even without the hub", () => {
  for (const restarts of [false, true]) {
    let [now, error] = [0, 365 * 24 * HOUR];
    const clocks = { now: () => now, date: () => NOON + now + error };
    const state = { ...emptyState(), date: NOON, hub_time: NOON, max_age: 24 * HOUR };
    const command = { ...COMMAND, ttl: 0 };
    let clock = new HubClock(clocks, state);
    equal(clock.judge(command), "doubtful");
    clock.save();
    error = 0;
    if (restarts) clock = new HubClock(clocks, state);
    now = 2 * HOUR;
    equal(clock.judge(command), "valid");
  }
});
