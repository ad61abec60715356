/** A start whose date is far ahead, because the server was off or because its clock is wrong. */
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { Harness, type HarnessOptions, type Loose } from "../harness.ts";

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

test("without a delay, the start deletes what has expired, and logs that", () => {
  const h = startLate(40, 0);
  deepEqual(h.seqs(), []);
  match(
    h.clock.lines.join("\n"),
    /warn: Stream 'A > S' has deleted 2 expired messages.* 40\.0 days/,
  );
});

test("a start within a day gives no warning", () => {
  const h = startLate(0.9);
  doesNotMatch(h.clock.lines.join("\n"), /warn/);
  equal(isWarned(h), false);
});

test("old messages are hidden at once and deleted after the delay, while new ones expire as usual", () => {
  const h = startLate(40);
  const got = h.subscribe("device");
  h.advance(5 * MINUTE);
  got.close();
  h.publish("s.a", "three", { "Nats-TTL": "1m" });
  h.advance(4 * MINUTE);
  deepEqual([h.seqs(), got.length, isWarned(h)], [[], 0, true]);
  match(h.clock.lines.join("\n"), /hides 2 expired messages, and will delete them in 10m/);
  h.advance(2 * MINUTE);
  equal(isWarned(h), false);
  match(h.clock.lines.join("\n"), /has deleted 2 expired messages/);
  h.restart({ kill: true, downFor: -40 * DAY });
  deepEqual(h.seqs(), []);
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

for (const [when, setBack] of Object.entries(CORRECTIONS))
  for (const fresh of [[], [3]])
    test(`a correction ${when} restores the true ages, beside ${fresh.length} new messages`, () => {
      const h = startLate(40.5);
      if (fresh.length > 0) h.publish("s.a", "three");
      h.advance(5 * MINUTE);
      setBack(h);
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
  deepEqual([h.seqs(), h.api("STREAM.INFO.S").expiry_delayed], [[], true]);
  h.advance(11 * MINUTE);
  equal(h.api("STREAM.INFO.S").expiry_delayed, undefined);
});

/** A stream with these subjects, one message each, and then a start 40 days later. */
function hidden(
  config: Loose,
  keys: string,
  before: (h: Harness) => void = () => {},
  options: HarnessOptions = {},
): Harness {
  const h = new Harness(options);
  h.addStream({ max_age: 30 * DAY * 1e6, allow_direct: true, ...config });
  for (const key of keys) h.publish(`s.${key}`, key);
  before(h);
  h.restart({ downFor: 40 * DAY });
  return h;
}

function correct(h: Harness): void {
  h.setClock(-40 * DAY);
  h.advance(100);
}

const bodies = (h: Harness): string =>
  h
    .messages()
    .map(({ body }) => body)
    .join("");
const addWorker = (h: Harness, name = "W"): Loose =>
  h.api(`CONSUMER.CREATE.S.${name}`, {
    stream_name: "S",
    config: { durable_name: name, ack_policy: "explicit" },
  });

/** Fetches and acknowledges what the consumer has. */
function work(h: Harness, name = "W"): string {
  const got = h.requestMany(`$JS.API.CONSUMER.MSG.NEXT.S.${name}`, { batch: 99, no_wait: true });
  for (const { reply } of got) if (reply !== "") h.request(reply);
  return got.map(({ body }) => body).join("");
}

test("no reader sees a hidden key, and a key that is created meanwhile keeps its new value", () => {
  const h = hidden({ max_msgs_per_subject: 1, discard: "new", max_msgs: 2 }, "ab");
  const { messages, bytes, first_seq, num_subjects } = h.state();
  deepEqual([messages, bytes, first_seq, num_subjects], [0, 0, 3, undefined]);
  match(h.request("$JS.API.DIRECT.GET.S.s.a").status, /^404/);
  equal(addWorker(h).num_pending, 0);
  equal(h.publish("s.a", "A", { "Nats-Expected-Last-Subject-Sequence": 0 }).seq, 3);
  correct(h);
  deepEqual([bodies(h), work(h)], ["bA", "bA"]);
});

for (const retention of ["workqueue", "interest"])
  for (const kill of [false, true])
    test(`a ${retention} consumer gets the messages that it has missed${kill ? ", also after a kill" : ""}`, () => {
      const h = hidden({ retention }, "", (early) => {
        addWorker(early);
        for (const key of "abc") early.publish(`s.${key}`, key);
        early.request("$JS.API.CONSUMER.MSG.NEXT.S.W");
      });
      h.publish("s.d", "d");
      equal(work(h), "d");
      if (kill) h.restart({ kill });
      correct(h);
      deepEqual([work(h), bodies(h)], ["abc", ""]);
    });

test("under interest retention, a returned message waits for the one consumer that lacks it", () => {
  const h = hidden({ retention: "interest" }, "", (early) => {
    for (const name of ["V", "W"]) addWorker(early, name);
    early.publish("s.a", "a");
    work(early, "V");
    early.publish("s.b", "b");
  });
  h.publish("s.c", "c");
  deepEqual([work(h, "V"), work(h)], ["c", "c"]);
  correct(h);
  deepEqual([work(h, "V"), work(h)], ["b", "ab"]);
});

test("a watcher in memory gets the returned messages, and later ones", () => {
  const h = hidden({}, "ab");
  const got = h.subscribe("watcher");
  const config = { name: "M", deliver_subject: "watcher", ack_policy: "none", mem_storage: true };
  h.api("CONSUMER.CREATE.S.M", { stream_name: "S", config });
  correct(h);
  h.publish("s.c", "c");
  h.advance(100);
  equal(got.map(({ body }) => body).join(""), "abc");
});

test("a consumer gets nothing again after a real downtime", () => {
  const h = hidden({}, "ab", addWorker);
  h.publish("s.c", "c");
  equal(work(h), "c");
  h.restart();
  h.advance(11 * MINUTE);
  h.restart();
  equal(work(h), "");
});

test("a date that is only hours ahead deletes nothing either", () => {
  const h = new Harness();
  h.addStream({ max_age: 60 * MINUTE * 1e6 });
  h.publish("s.a", "a");
  h.restart({ downFor: 120 * MINUTE });
  equal(bodies(h), "");
  h.setClock(-120 * MINUTE);
  h.advance(100);
  equal(bodies(h), "a");
});

test("a purge or a rollup also applies to hidden messages", () => {
  const h = hidden({ allow_rollup_hdrs: true }, "abc");
  h.api("STREAM.PURGE.S", { filter: "s.a" });
  h.publish("s.b", "B", { "Nats-Rollup": "sub" });
  correct(h);
  equal(bodies(h), "cB");
  const all = hidden({}, "abc");
  all.api("STREAM.PURGE.S");
  correct(all);
  equal(bodies(all), "");
});

test("a delete marker waits until its message is deleted", () => {
  const config = { max_msgs_per_subject: 1, subject_delete_marker_ttl: 3600e9 };
  const [wrong, late] = [hidden(config, "a"), hidden(config, "a")];
  correct(wrong);
  equal(bodies(wrong), "a");
  late.advance(11 * MINUTE);
  deepEqual(
    late.messages().map(({ headers }) => headers["Nats-Marker-Reason"]),
    ["MaxAge"],
  );
});

test("a machine that never runs as long as the delay still deletes what has expired", () => {
  const h = hidden({}, "ab");
  h.restart({ downFor: DAY });
  h.restart({ downFor: -41 * DAY });
  equal(bodies(h), "");
});

test("on a full disk, only the oldest hidden messages make room, and only for a new one", () => {
  const body = "x".repeat(4000);
  const fill = (early: Harness): void => {
    early.disk.capacity = 1_000_000;
    while (early.publish("s.a", body).error === undefined);
  };
  const h = hidden({}, "", fill, { segmentBytes: 65_536 });
  const { last_seq: last } = h.state();
  h.advance(MINUTE);
  ok(h.disk.usedBytes > 990_000);
  for (let i = 0; i < 20; i++) h.publish("s.a", body);
  h.advance(2000);
  equal(h.publish("s.a", body).error, undefined);
  h.advance(MINUTE);
  correct(h);
  const { first_seq: first, last_seq: newest, messages, lost } = h.state();
  ok(first > 1 && first <= 20 && newest > last, `${first} to ${newest}`);
  deepEqual([messages, lost], [newest - first + 1, undefined]);
});

for (const withTtls of [false, true])
  for (const end of ["a correction", "a kill", "a stop", "the delay"])
    test(`a large stream ${withTtls ? "with TTLs " : ""}keeps its hidden messages until ${end}`, () => {
      const fill = (h: Harness, ttlOf: (i: number) => string): void => {
        for (let i = 0; i < 600; i++)
          h.send(`s.${i % 7}`, "x".repeat(200), ttlOf(i) && { "Nats-TTL": ttlOf(i) });
        h.advance(5000);
      };
      const config = withTtls ? { max_age: 0, allow_msg_ttl: true } : {};
      const ttlOf = (i: number): string => (withTtls && i % 3 !== 0 ? "48h" : "");
      const h = hidden(config, "", (early) => fill(early, ttlOf), { segmentBytes: 8192 });
      const visible = withTtls ? 200 : 0;
      equal(h.state().messages, visible);
      fill(h, () => "");
      const used = (): number => h.disk.paths().reduce((sum, path) => sum + h.disk.size(path), 0);
      const before = used();
      if (end === "the delay") h.advance(11 * MINUTE);
      else if (end !== "a correction") h.restart({ kill: end === "a kill" });
      ok(end !== "the delay" || used() < 0.9 * before, "the space is reclaimed");
      correct(h);
      h.restart();
      const expected = 600 + (end === "the delay" ? visible : 600);
      let ofSubjects = 0;
      for (let key = 0; key < 7; key++)
        ofSubjects +=
          h.requestMany("$JS.API.DIRECT.GET.S", { next_by_subj: `s.${key}`, batch: 999 }).length -
          1;
      deepEqual([h.state().messages, ofSubjects, h.state().lost], [expected, expected, undefined]);
    });
