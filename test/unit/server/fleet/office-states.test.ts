/** What the manager concludes from a consumer and a status: the states of a request, and a device's problems. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { writeHistory } from "../../../../src/core/index.ts";
import type { Status } from "../../../../src/fleet/contract/status.ts";
import { consumerSettings } from "../../../../src/fleet/contract/settings.ts";
import type { ConsumerInfo } from "../../../../src/office/manager/consumers.ts";
import { deviceRow } from "../../../../src/office/manager/device-row.ts";
import { checksLeafPermissions } from "../../../../src/office/manager/hub-checks.ts";
import { type Facts, isUnsent, judge } from "../../../../src/office/manager/requests/judge.ts";

const DAY = 86_400;
const at = (seconds: number): number => Date.UTC(2026, 0, 1) + 1000 * seconds;
const date = (seconds: number): string => new Date(at(seconds)).toISOString();
const config = {
  name: "",
  num_replicas: 3,
  max_age: DAY * 1e9,
  max_bytes: -1,
  allow_msg_ttl: true,
};
const report = (seconds: number, status: Status) => ({ time: at(seconds), status });

/** A consumer of a cluster, with all of its deliveries acknowledged. */
function after(consumer_seq: number, stream_seq: number, lastAck = -50): ConsumerInfo {
  return {
    created: date(-100),
    config: consumerSettings("a", ["commands.a.>"]),
    cluster: { name: "hub", leader: "n1" },
    delivered: { consumer_seq, stream_seq },
    ack_floor: { consumer_seq, stream_seq, last_active: date(lastAck) },
    num_pending: 0,
    num_ack_pending: 0,
  };
}

// The request has the sequence 10 and a TTL of 60 s. Before it, the device took the command 5.
const request = {
  id: "x",
  name: "a",
  event: "sent",
  seq: 10,
  time: at(0),
  ttl: 60_000,
  subject: "s",
  consumer: [at(-100), 1, 5],
} as const;
const store = { seq: 5, consumer_seq: 1 };
const SENT: Facts = {
  request,
  isStored: true,
  consumer: after(1, 5),
  report: report(-50, { store }),
  others: [],
  config,
  now: at(30),
};
const TAKEN = { consumer: after(2, 10, 10) };
const GONE = { isStored: false, now: at(100) };
const UNACKNOWLEDGED = { ...after(1, 5), delivered: TAKEN.consumer.delivered, num_ack_pending: 1 };
const OLD_HUB = { config: { ...config, allow_msg_ttl: false }, now: at(100) };
const LATER = { seq: 12, consumer_seq: 3 };
const LONG_LIST = { ...LATER, open: [5], more_open: 1 };

const STATES: Record<string, Record<string, Partial<Facts>>> = {
  waiting: {
    "the hub has not sent it": {},
    "its delivery is not acknowledged": { consumer: UNACKNOWLEDGED },
    "it never expires": { request: { ...request, ttl: -1 }, now: at(9 * DAY) },
  },
  queued: {
    "the device has acknowledged it": TAKEN,
    "the status is newer than that only by clock skew": { ...TAKEN, report: report(11, { store }) },
    "the status of the first delivery has not arrived": {
      ...TAKEN,
      report: report(-50, { store: {} }),
    },
    "the status lists it": {
      ...TAKEN,
      ...GONE,
      report: report(90, { store: { seq: 10, open: [10] } }),
    },
    "the status has no room for it": {
      ...TAKEN,
      report: report(20, { store: { seq: 10, open: [5], more_open: 1 } }),
    },
    "it has expired at the hub after its acknowledgement": { ...TAKEN, ...GONE },
    "the status has no room for it, and it has expired at the hub after its acknowledgement": {
      ...TAKEN,
      ...GONE,
      report: report(20, { store: LONG_LIST }),
    },
    "the status has no room for it, and prune has deleted it": {
      ...TAKEN,
      isStored: false,
      request: { ...request, event: "taken" },
      report: report(20, { store: LONG_LIST }),
    },
    "it was deleted, and the status lists it": {
      ...TAKEN,
      isStored: false,
      report: report(20, { store: { ...LONG_LIST, open: [5, 10] } }),
    },
  },
  expired: {
    "the consumer has not moved": GONE,
    "the consumer has skipped it without a delivery": { ...GONE, consumer: after(1, 10) },
    "other commands account for all deliveries": {
      ...GONE,
      consumer: after(3, 12, 80),
      others: [5, 11, 12, 13],
    },
    "the store has seen all deliveries": {
      ...GONE,
      consumer: after(3, 12, 80),
      report: report(90, { store: LATER }),
    },
    "a hub without TTLs still has it": OLD_HUB,
  },
  cancelled: { "it was deleted before its delivery": { isStored: false } },
  lost: {
    "the device has a new card": { ...TAKEN, report: report(11, { store: {} }) },
    "the device has an older image of its card": { ...TAKEN, report: report(20, { store }) },
    "a clone took it": {
      consumer: after(3, 12, 20),
      report: report(20, { store: { ...LATER, complete_after: 11 } }),
    },
    "a new card reports after its expiry": { ...TAKEN, ...GONE, report: report(90, { store: {} }) },
  },
  unknown: {
    "the device has noticed a restore": {
      ...GONE,
      consumer: after(3, 12, 80),
      report: report(90, { store: { ...LATER, rewound_at: at(0) } }),
    },
    "it has expired in a link that the hub still takes for alive": {
      ...GONE,
      consumer: { ...after(2, 10), push_bound: true },
    },
    "its consumer has no leader": { consumer: null },
    "the device was forgotten": { ...GONE, consumer: undefined },
    "its consumer was replaced": { ...GONE, consumer: { ...after(0, 0), created: date(70) } },
    "the status cannot be read": { ...TAKEN, report: null },
    "its stored record says that the device took it as a plain command": {
      ...TAKEN,
      request: { ...request, plain: true },
      report: report(20, { store: { seq: 10, complete_after: 10 } }),
    },
    "the hub does not store results": {
      ...TAKEN,
      report: report(20, { store, problems: [{ code: "results_not_stored" }] }),
    },
    "it was sent into a dead link and has expired": { ...GONE, consumer: after(2, 10) },
    "a hub without TTLs has sent it into a dead link": { ...OLD_HUB, consumer: UNACKNOWLEDGED },
    "one delivery is unaccounted for": {
      ...GONE,
      consumer: after(3, 12, 80),
      others: [12],
      report: report(90, { store: { ...LATER, complete_after: 11 } }),
    },
    "the device has evicted a result": {
      ...GONE,
      consumer: after(3, 12, 20),
      report: report(90, { store: LATER, discards: { command_result: 1 } }),
    },
  },
};

for (const [state, cases] of Object.entries(STATES))
  for (const [condition, facts] of Object.entries(cases))
    test(`a request is ${state} if ${condition}`, () =>
      equal(judge({ ...SENT, ...facts }).state, state));

const UNPROVEN: Record<string, Partial<Facts>> = {
  "has expired, and may be beyond the status's list": {
    ...GONE,
    consumer: after(3, 12, 80),
    report: report(90, { store: LONG_LIST }),
  },
  "was deleted, and may be beyond the status's list": {
    isStored: false,
    consumer: after(3, 12, 20),
    report: report(20, { store: LONG_LIST }),
  },
  "was deleted while a delivery was being replicated": {
    isStored: false,
    consumer: { ...after(1, 5), num_ack_pending: 1 },
  },
  "was deleted, and a later command was repeated until its acknowledgement": {
    isStored: false,
    consumer: after(40, 12, 20),
    others: [12],
  },
  "was deleted, and a later command is being repeated": {
    isStored: false,
    consumer: { ...UNACKNOWLEDGED, delivered: { consumer_seq: 40, stream_seq: 12 } },
    others: [12],
  },
};

for (const [condition, facts] of Object.entries(UNPROVEN))
  test(`a request is not queued, and its wait goes on, if it ${condition}`, () => {
    const { state, isPassing } = judge({ ...SENT, ...facts });
    deepEqual([state, isPassing], ["unknown", true]);
  });

test("a request is unknown if its device is ahead of a restored hub, even after a recorded expiry", () => {
  const facts = { ...SENT, ...GONE, report: report(90, { store: { ...LATER, seq_time: at(20) } }) };
  for (const event of ["sent", "expired"] as const)
    equal(judge({ ...facts, request: { ...request, event } }).state, "unknown");
});

test("a request that a restored hub has again counts as sent, and does not expire", () => {
  const ahead = { report: report(25, { store: { ...LATER, seq_time: at(20) } }) };
  deepEqual([isUnsent(SENT), isUnsent({ ...SENT, ...ahead })], [true, false]);
  equal(judge({ ...SENT, ...OLD_HUB, ...ahead }).state, "unknown");
});

test("an unreadable status makes a delivered request unknown, and never expired or cancelled", () => {
  const planted = { time: at(95), status: null };
  for (const state of ["queued", "lost", "unknown"])
    for (const [condition, facts] of Object.entries(STATES[state] ?? {}))
      equal(judge({ ...SENT, ...facts, report: planted }).state, "unknown", condition);
});

const online = { ...after(1, 5), push_bound: true };
const says = (status: Status) => ({ report: report(0, { store, ...status }) });
const NOT_ADDED = { problems: [{ code: "not_added", text: "has no consumer" }] };

/** The spool has discarded 70 readings, of which the last was published at `at(-days * DAY)`. */
const lostBefore = (days: number, discards: Record<string, number> = {}) => {
  const [from, to] = [at(-40 * DAY), at(-days * DAY)];
  const history = writeHistory({
    origin: { name: "aa", first: 1, date: from },
    runs: [],
    entries: [{ kind: "maxMsgs", count: 70, first: 1, last: 70, from, to }],
    last: 70,
    lastDate: to,
    asked: -1,
  });
  return says({ history, discards: { max_msgs: 70, ...discards } });
};

const PROBLEMS: [string, string[], Partial<Parameters<typeof deviceRow>[1]>][] = [
  ["is healthy", [], {}],
  ["has taken commands since its status", [], { consumer: after(9, 20, 5) }],
  [
    "reports known and unknown codes",
    ["queue_full", "other"],
    says({ problems: [{ code: "queue_full" }, { code: "constructor" }] }),
  ],
  [
    "reports each problem under its own code, but none of the hub",
    ["wrong_clock", "stream_failed", "other"],
    says({ problems: [{ code: "wrong_clock" }, { code: "stream_failed" }, { code: "no_quorum" }] }),
  ],
  ["was not added", ["not_added"], { consumer: undefined, ...says(NOT_ADDED) }],
  [
    "was added since its status",
    [],
    { consumer: { ...online, created: date(5) }, ...says(NOT_ADDED) },
  ],
  [
    "loses messages",
    ["discards", "spool_near_limit"],
    says({ discards: { max_age: 1 }, backlog: { discards_in: 60 } }),
  ],
  ["lost readings 29 days ago", ["discards"], lostBefore(29)],
  ["lost readings 31 days ago", [], lostBefore(31)],
  ["has such old losses, and an undated one", ["discards"], lostBefore(31, { dropped: 1 })],
  ["has a JWT for one more day", ["credentials_expiring"], says({ jwt_expires: at(DAY) / 1000 })],
  [
    "is refused with an expired JWT",
    ["credentials_expired"],
    {
      consumer: after(1, 5),
      refusal: { login: "a", cause: "expired", at: at(9) },
      ...says({ jwt_expires: 1 }),
    },
  ],
  [
    "is online with a new key while the old one is refused",
    [],
    { refusal: { login: "a", cause: "revoked", at: at(9) } },
  ],
  ["has an old certificate", ["credentials_expired"], says({ cert_expires: 1 })],
  [
    "was away for longer than max_age",
    ["away_too_long"],
    { consumer: after(1, 5), now: at(2 * DAY) },
  ],
  ["has noticed a gap", ["store_changed"], says({ store: { ...store, missed_at: at(0) / 1000 } })],
  ["has an older image of its card", ["store_changed"], { consumer: after(2, 10) }],
  ["has a changed consumer", ["consumer_settings"], { consumer: { ...online, config: {} } }],
  ["has sent no JSON", ["unreadable_status"], { report: { time: at(0), status: null } }],
];

test("the remedy of not_added begins with a member that is down, if the device has a consumer", () => {
  const { problems } = deviceRow("a", {
    consumer: online,
    ...says(NOT_ADDED),
    config,
    now: at(10),
  });
  deepEqual(
    problems.map(({ code, remedy }) => [code, /^If a member .* is down/.test(remedy)]),
    [["not_added", true]],
  );
});

for (const [what, codes, sources] of PROBLEMS) {
  test(`a device that ${what} has ${codes.join(" and ") || "no problem"}`, () => {
    const { problems } = deviceRow("a", {
      consumer: online,
      ...says({}),
      config,
      now: at(10),
      ...sources,
    });
    deepEqual(
      problems.map(({ code }) => code),
      codes,
    );
  });
}

test("hubs check the permissions of leaf nodes from 2.11.16 and 2.12.7 on", () => {
  const safe = ["2.11.16", "2.12.7", "2.14.0-RC.1", "3.0.0"];
  deepEqual(
    ["2.9.10", "2.10.29", "2.11.15", "2.12.6", ...safe].filter(checksLeafPermissions),
    safe,
  );
});
