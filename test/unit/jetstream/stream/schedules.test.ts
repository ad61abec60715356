/** Scheduled messages, and the patterns that say when they are due. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { ApiError } from "../../../../src/jetstream/index.ts";
import { readSchedule } from "../../../../src/jetstream/stream/schedule/pattern.ts";
import { Harness, type Headers, START } from "../harness.ts";

function scheduling() {
  const h = new Harness();
  h.addStream({ allow_msg_schedules: true, allow_msg_ttl: true });
  const schedule = (pattern: string, headers: Headers = {}) =>
    h.publish("s.job", "body", {
      "Nats-Schedule": pattern,
      "Nats-Schedule-Target": "s.out",
      ...headers,
    });
  const fired = () => h.messages().filter(({ subject }) => subject === "s.out");
  return { h, schedule, fired };
}

test("a single schedule fires once and removes itself", () => {
  const { h, schedule } = scheduling();
  schedule(`@at ${new Date(START + 5000).toISOString()}`, { Own: "1", "Nats-Schedule-TTL": "1m" });
  h.advance(4900);
  deepEqual(h.seqs(), [1]);
  h.advance(200);
  deepEqual(
    h.messages().map(({ subject, header, body }) => [subject, header, body]),
    [
      [
        "s.out",
        "NATS/1.0\r\nOwn: 1\r\nNats-Scheduler: s.job\r\nNats-Schedule-Next: purge\r\nNats-TTL: 1m\r\n\r\n",
        "body",
      ],
    ],
  );
});

test("a repeating schedule samples its source until it is cancelled", () => {
  const { h, schedule, fired } = scheduling();
  schedule("@every 2s", { "Nats-Schedule-Source": "s.in" });
  h.advance(2500);
  h.publish("s.in", "sample");
  h.advance(2000);
  h.publish("s.other", "", { "Nats-Schedule-Next": "purge", "Nats-Scheduler": "s.job" });
  h.advance(10_000);
  deepEqual(
    fired().map(({ body, headers }) => [body, headers["Nats-Schedule-Next"]]),
    [
      ["body", "2027-01-15T12:00:04Z"],
      ["sample", "2027-01-15T12:00:06Z"],
    ],
  );
});

test("a restart repeats no firing, and makes up for missed ones with one", () => {
  const { h, schedule, fired } = scheduling();
  schedule("@every 10s");
  h.advance(21_000);
  h.restart({ kill: true });
  h.advance(1000);
  equal(fired().length, 2);
  h.restart({ downFor: 60_000 });
  h.advance(1000);
  equal(fired().length, 3);
});

test("an invalid schedule is refused", () => {
  const { schedule } = scheduling();
  const cases = [
    ["@every 500ms", {}, 10189],
    ["* * * * *", {}, 10189],
    ["0 0 0 30 2 *", {}, 10189],
    ["0 0 0 * * 7", {}, 10189],
    ["@every 1s", { "Nats-Schedule-Time-Zone": "UTC" }, 10189],
    ["@daily", { "Nats-Schedule-Time-Zone": "Mars/Olympus" }, 10223],
    ["@daily", { "Nats-Schedule-TTL": "soon" }, 10191],
    ["@daily", { "Nats-Rollup": "all" }, 10192],
    ["@daily", { "Nats-Schedule-Target": "elsewhere" }, 10190],
    ["@daily", { "Nats-Schedule-Source": "s.out" }, 10203],
  ] as const;
  for (const [pattern, headers, code] of cases) {
    equal(
      schedule(pattern, headers).error?.err_code,
      code,
      `${pattern} ${JSON.stringify(headers)}`,
    );
  }
});

test("cron patterns follow the calendar and the zone's daylight saving time", () => {
  const cases = [
    ["*/20 * * * * *", "UTC", "2027-01-15T12:00:40Z", "2027-01-15T12:01:00Z"],
    ["0 0 9 * * MON-fri", "UTC", "2027-01-15T12:00:00Z", "2027-01-18T09:00:00Z"],
    ["0 0 0 20 * sat", "UTC", "2027-01-16T12:00:00Z", "2027-01-20T00:00:00Z"],
    ["0 0 0 29 feb ?", "UTC", "2027-01-15T12:00:00Z", "2028-02-29T00:00:00Z"],
    ["@daily", "Asia/Kolkata", "2027-01-15T12:00:00Z", "2027-01-15T18:30:00Z"],
    ["0 0 12 1 7 *", "Europe/Berlin", "2027-01-15T12:00:00Z", "2027-07-01T10:00:00Z"],
    // 02:30 does not exist on 28 March, and exists twice on 31 October.
    ["0 30 2 * * *", "Europe/Berlin", "2027-03-27T12:00:00Z", "2027-03-29T00:30:00Z"],
    ["0 30 2 * * *", "Europe/Berlin", "2027-10-31T00:30:00Z", "2027-10-31T01:30:00Z"],
  ] as const;
  for (const [pattern, zone, after, next] of cases) {
    const header = `NATS/1.0\r\nNats-Schedule: ${pattern}\r\nNats-Schedule-Time-Zone: ${zone}\r\n\r\n`;
    const schedule = readSchedule(header);
    ok(!(schedule instanceof ApiError));
    equal(schedule.after(Date.parse(after)), Date.parse(next), `${pattern} in ${zone}`);
  }
});

for (const restarts of [false, true]) {
  const when = restarts ? ", across restarts" : "";
  test(`a client's message cancels the schedule on its subject, but a fired one does not${when}`, () => {
    const { h, schedule, fired } = scheduling();
    const advance = (): void => {
      if (restarts) h.restart();
      h.advance(10_100);
    };
    schedule("@every 10s");
    h.publish("s.other", "", { "Nats-Schedule": "@every 3s", "Nats-Schedule-Target": "s.job" });
    for (const count of [1, 2, 3]) {
      advance();
      equal(fired().length, count);
    }
    h.publish("s.job", "cancel");
    h.advance(4000);
    advance();
    advance();
    equal(fired().length, 3);
  });
}
