/** A start whose date is far ahead, because the server was off or because its clock is wrong. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "../harness.ts";

const [MINUTE, DAY] = [60_000, 86_400_000];
const isWarned = (h: Harness): boolean =>
  h.api("INFO", { frond: true }).frond.expiry_delayed === true;

/** The first message lives for 30 days, and the second for two. */
function startLate(days: number, expiryDelay = 10 * MINUTE): Harness {
  const h = new Harness({ expiryDelay });
  h.addStream({ max_age: 30 * DAY * 1e6, allow_msg_ttl: true });
  h.publish("s.a", "one");
  h.publish("s.a", "two", { "Nats-TTL": "48h" });
  const config = {
    durable_name: "C",
    ack_policy: "explicit",
    max_ack_pending: 1,
    deliver_subject: "device",
  };
  h.api("CONSUMER.CREATE.S.C", { stream_name: "S", config });
  h.restart({ downFor: days * DAY });
  return h;
}

test("without the setting, the start deletes what has expired, and logs that", () => {
  const h = startLate(40, 0);
  deepEqual(h.seqs(), []);
  match(
    h.clock.lines.join("\n"),
    /warn: Stream 'A > S' has deleted 2 expired messages.* 40\.0 days/,
  );
});

test("a start within a day delays nothing", () => {
  const h = startLate(0.9);
  doesNotMatch(h.clock.lines.join("\n"), /warn/);
  equal(isWarned(h), false);
});

test("old messages stay for the delay, undelivered, while new ones expire as usual", () => {
  const h = startLate(40);
  const got = h.subscribe("device");
  h.advance(5 * MINUTE);
  got.close();
  h.publish("s.a", "three", { "Nats-TTL": "1m" });
  h.advance(4 * MINUTE);
  deepEqual([h.seqs(), got.length, isWarned(h)], [[1, 2], 0, true]);
  const later = h.subscribe("device");
  h.advance(2 * MINUTE);
  deepEqual([h.seqs(), later.length, isWarned(h)], [[], 0, false]);
  match(h.clock.lines.join("\n"), /has deleted 2 expired messages/);
});

test("expired commands do not hold up a new one", () => {
  const h = startLate(40);
  const got = h.subscribe("device");
  h.publish("s.a", "three");
  h.advance(2000);
  deepEqual(
    got.map(({ body }) => body),
    ["three"],
  );
});

const CORRECTIONS: Record<string, (h: Harness) => void> = {
  "while the server runs": (h) => h.setClock(-40 * DAY),
  "in two steps"(h) {
    h.setClock(-15 * DAY);
    h.setClock(-25 * DAY);
  },
  "while the server is stopped": (h) => h.restart({ downFor: -40 * DAY }),
  "after a kill and another start with the wrong date"(h) {
    h.restart({ kill: true });
    h.advance(9 * MINUTE);
    h.setClock(-40 * DAY);
  },
};

for (const [when, correct] of Object.entries(CORRECTIONS))
  for (const fresh of [[], [3]])
    test(`a correction ${when} restores the true ages, beside ${fresh.length} new messages`, () => {
      const h = startLate(40.5);
      if (fresh.length > 0) h.publish("s.a", "three");
      h.advance(5 * MINUTE);
      correct(h);
      equal(isWarned(h), false);
      const got = h.subscribe("device");
      h.advance(1000);
      equal(got[0]?.body, "one");
      got.close();
      const after = (days: number): number[] => {
        h.advance(11 * MINUTE);
        h.restart({ downFor: days * DAY });
        h.advance(11 * MINUTE);
        return h.seqs();
      };
      deepEqual(
        [after(1.3), after(0.3), after(27.5), after(0.5), after(0.5)],
        [[1, 2, ...fresh], [1, ...fresh], [1, ...fresh], fresh, []],
      );
    });

test("a note of version 1 continues the delay", () => {
  const h = startLate(0.1);
  h.js.accounts.get("A")?.streams.get("S")?.store.setNote("late-start", "1 2 3456000000 0");
  h.updateStream({ description: "saves the note" });
  h.restart();
  h.updateStream({ max_age: 1e9, duplicate_window: 1e9 });
  deepEqual(h.seqs(), [1, 2]);
  h.advance(11 * MINUTE);
  deepEqual(h.seqs(), []);
});
