/** The hourly statuses of a healthy device leave its budget for changes. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Status } from "../../../../src/fleet/contract/status.ts";
import { emptyState } from "../../../../src/fleet/device/records.ts";
import { Reporter } from "../../../../src/fleet/device/reporter.ts";

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
/** A generated device that has taken a push, and has lost its link once. */
const HEALTHY: Status = {
  version: 1,
  frond: "3.0.0",
  uptime: 342_002,
  unclean_stops: 0,
  backlog: { msgs: 0, bytes: 0, oldest_age: 0 },
  discards: {},
  store: { id: "2NsPJGhwfT", seq: 1, seq_time: 1_799_478_301_075, consumer_seq: 1 },
  last_error: "Stale Connection",
  last_error_age: 34_000,
  hub_url: "tls://hub.example.com:7422",
  jwt_expires: 1_831_014_301,
  config: 1,
  config_hash: "0c6db26191",
};
const FULL: Status = { ...HEALTHY, problems: [{ code: "spool_full", text: "has a full spool" }] };
const RUNS = "1 2bf.myo2x76z.-1 SP.6.myo2x092,fv.6.myo2x092,Kj.g.myo2x9wn ";

for (const entries of [0, 6])
  test(`after a month with ${entries} entries in its history, a device reports a problem's end at once`, () => {
    const history = RUNS + Array<string>(entries).fill("e.1k.2bf.3k.myo2x76z.255s0").join();
    const sent: Status[] = [];
    let [status, now] = [HEALTHY, 0];
    const owner = {
      name: "pump-1",
      state: emptyState(),
      status: () => status,
      history: () => history,
      send: (text: string) => sent.push(JSON.parse(text) as Status) > 0,
    };
    const reporter = new Reporter(owner, now, 0, 0);
    const run = (time: number): void => {
      for (const end = now + time; now < end; now += MINUTE) {
        reporter.check(now);
        owner.state.receipt_at = 1_800_000_000_000 + now;
        reporter.stored();
      }
    };
    run(30 * DAY + 5 * MINUTE);
    const count = sent.length;
    ok(reporter.debt(now) < 1000, `${reporter.debt(now)} bytes of the budget are used`);
    status = FULL;
    run(MINUTE);
    equal(sent.at(-1)?.problems?.length, 1);
    status = HEALTHY;
    run(MINUTE);
    equal(sent.at(-1)?.problems, undefined);
    equal(count, (30 * DAY) / HOUR + 1, "one status an hour");
    ok(sent.every((one) => one.history === history));
  });

for (let debt = 0; debt <= 7000; debt += 1000)
  test(`with ${debt} bytes of its budget used, a device that reports problems also reports their ends`, () => {
    const clock = { code: "wrong_clock", text: "has a clock that is 9s ahead: it needs NTP" };
    const sent: Status[] = [];
    let [status, now] = [HEALTHY, 0];
    const owner = {
      name: "pump-1",
      state: emptyState(),
      status: () => status,
      history: () => "",
      send: (text: string) => sent.push(JSON.parse(text) as Status) > 0,
    };
    const reporter = new Reporter(owner, now, debt, 0);
    for (const problems of [[...(FULL.problems ?? []), clock], [clock], []]) {
      status = { ...HEALTHY, problems };
      reporter.check((now += MINUTE));
      reporter.stored();
      equal(sent.at(-1)?.problems?.length, problems.length);
    }
  });

test("a device with lasting problems and no budget reports hourly, and then reports an end at once", () => {
  const problems = ["spool_full", "wrong_clock", "discards"].map((code) => ({
    code,
    text: "x".repeat(60),
  }));
  const times: number[] = [];
  let [status, now]: [Status, number] = [{ ...HEALTHY, problems }, 0];
  const owner = {
    name: "pump-1",
    state: emptyState(),
    status: () => status,
    history: () => "",
    send: () => times.push(now / HOUR) > 0,
  };
  const reporter = new Reporter(owner, now, 7000, 0);
  for (; now < 3 * DAY; now += MINUTE) {
    reporter.check(now);
    reporter.stored();
  }
  deepEqual(
    times,
    Array.from({ length: 72 }, (_, hour) => hour),
  );
  for (const left of [2, 1, 0]) {
    status = { ...HEALTHY, problems: problems.slice(0, left) };
    reporter.check((now += MINUTE));
    reporter.stored();
    equal(times.at(-1), now / HOUR);
  }
});
