/** Stored times on a machine whose date is wrong or is set. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { Harness, SECOND, START } from "../harness.ts";
import { addConsumer, fetch, filled } from "./steps.ts";

const HOUR = 3_600_000;
const TO_1970 = 60_000 - START;
const boot = (h: Harness, downFor: number): void => h.restart({ downFor, kill: true });

/** Each starts something that takes 10 seconds, and returns a check of whether it has happened. */
const TIMED: Record<string, (h: Harness) => () => boolean> = {
  max_age(h) {
    h.updateStream({ max_age: 10 * SECOND });
    h.publish("s.a");
    return () => h.state().messages === 0;
  },
  "a TTL"(h) {
    h.publish("s.a", "", { "Nats-TTL": 10 });
    return () => h.state().messages === 0;
  },
  "the duplicate window"(h) {
    const isNew = (): boolean => h.publish("s.a", "", { "Nats-Msg-Id": "x" }).duplicate !== true;
    isNew();
    return isNew;
  },
  "an interval schedule"(h) {
    h.publish("s.a", "", { "Nats-Schedule": "@every 10s", "Nats-Schedule-Target": "s.b" });
    return () => h.state().messages > 1;
  },
  "an ack wait": (h) => pending(h, {}),
  "a backoff": (h) => pending(h, { backoff: [10 * SECOND, 99 * SECOND], max_deliver: 5 }),
  "a delayed NAK": (h) => pending(h, { ack_wait: SECOND }, `-NAK {"delay":${10 * SECOND}}`),
};

function pending(h: Harness, config: object, answer = ""): () => boolean {
  h.publish("s.a");
  addConsumer(h, config);
  const [message] = fetch(h);
  if (answer !== "") h.send(message?.reply ?? "", answer);
  return () => fetch(h).length > 0;
}

/** Changes of the date before and after the timed step. No real time passes in them. */
const DAYS: Record<string, readonly ("step" | readonly ["boot" | "set", number])[]> = {
  "a boot in 1970": ["step", ["boot", TO_1970]],
  "a boot an hour behind, then set": ["step", ["boot", -HOUR], ["set", HOUR]],
  "boots in 1970 and then right": ["step", ["boot", TO_1970], ["boot", -TO_1970]],
  "1970, then a right boot": [["boot", TO_1970], "step", ["boot", HOUR - TO_1970]],
  "an hour behind, then a right boot": [["boot", -HOUR], "step", ["boot", HOUR]],
  "1970, set, then a boot": [["boot", TO_1970], "step", ["set", HOUR - TO_1970], ["boot", 0]],
  "set forward": ["step", ["set", HOUR]],
  "set back": ["step", ["set", -HOUR]],
  "set back, then a right boot": ["step", ["set", -HOUR], ["boot", HOUR]],
};

const CONFIG = { allow_msg_ttl: true, allow_msg_schedules: true, duplicate_window: 10 * SECOND };

for (const [name, start] of Object.entries(TIMED)) {
  test(`${name} keeps its length when the date jumps`, () => {
    for (const [day, events] of Object.entries(DAYS)) {
      const h = filled(CONFIG, 0);
      let hasHappened = (): boolean => true;
      for (const event of events) {
        if (event === "step") hasHappened = start(h);
        else if (event[0] === "boot") boot(h, event[1]);
        else h.setClock(event[1]);
        h.advance(100);
      }
      h.advance(7000);
      equal(hasHappened(), false, `early after ${day}`);
      h.advance(4000);
      equal(hasHappened(), true, `late after ${day}`);
    }
  });

  test(`downtime counts towards ${name}`, () => {
    const h = filled(CONFIG, 0);
    const hasHappened = start(h);
    h.restart({ downFor: 11_000 });
    h.advance(100);
    equal(hasHappened(), true);
  });
}

test("once the clock is set, messages from before a boot in 1970 have their true age", () => {
  const h = filled({ max_age: 3600 * SECOND }, 1);
  boot(h, TO_1970);
  h.publish("s.fresh");
  h.setClock(2 * HOUR - TO_1970);
  h.advance(100);
  deepEqual(h.seqs(), [2]);
});

test("messages age by uptime on a machine that always boots in 1970", () => {
  const h = filled({ max_age: 3 * 3600 * SECOND }, 1);
  const counts = [1, 2].map(() => {
    boot(h, 60_000 - h.date);
    h.advance(2 * HOUR);
    return h.state().messages;
  });
  deepEqual(counts, [1, 0]);
});

test("messages age while the machine sleeps", () => {
  const h = filled({ max_age: 600 * SECOND }, 1);
  h.setClock(HOUR, { isSleep: true });
  h.advance(100);
  equal(h.state().messages, 0);
});

test("a cron schedule follows the date, and does not fire twice for one time", () => {
  const h = filled(CONFIG, 0);
  const firings = (duration: number): number => {
    const before = h.state().last_seq;
    h.advance(duration);
    return h.state().last_seq - before;
  };
  h.publish("s.a", "", { "Nats-Schedule": "@hourly", "Nats-Schedule-Target": "s.b" });
  equal(firings(HOUR + 1000), 1);
  boot(h, TO_1970);
  h.setClock(-TO_1970);
  deepEqual([firings(1000), h.state().last_seq], [0, 2]);
  h.setClock(TO_1970);
  equal(firings(HOUR), 1);
});

test("a pause ends when the clock is set past it", () => {
  const h = filled({}, 1);
  const pushed = h.subscribe("push");
  addConsumer(h, { deliver_subject: "push", pause_until: new Date(START + HOUR).toISOString() });
  equal(pushed.length, 0);
  h.setClock(2 * HOUR);
  equal(pushed.length, 1);
});

test("a search by time and an original replay pass over a boot in 1970", () => {
  const h = filled({}, 2);
  boot(h, TO_1970);
  for (let i = 0; i < 10; i++) h.publish("s.a");
  h.setClock(-TO_1970);
  h.publish("s.a");
  const opt_start_time = new Date(START).toISOString();
  const pushed = h.subscribe("push");
  addConsumer(h, {
    deliver_policy: "by_start_time",
    opt_start_time,
    replay_policy: "original",
    deliver_subject: "push",
  });
  h.advance(1000);
  equal(pushed.length, 13);
});

for (const [name, config, change] of [
  ["was purged while unused", {}, (h) => h.api("STREAM.PURGE.S")],
  ["had no interest in its last message", { retention: "interest" }, (h) => h.publish("s.a")],
  [
    "stored its last message at an earlier date",
    {},
    (h) => {
      h.api("STREAM.MSG.DELETE.S", { seq: h.publish("s.a").seq });
      h.setClock(-HOUR);
      h.publish("s.a");
    },
  ],
] as [string, object, (h: Harness) => void][]) {
  test(`a stream that ${name} has the same state after a restart`, () => {
    const h = filled(config, 0);
    change(h);
    const before = h.state();
    for (const kill of [true, false]) {
      h.restart({ kill });
      deepEqual(h.state(), before);
    }
  });
}
