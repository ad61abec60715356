/** Mirrors and sources whose origin, or whose own store, is restored from a copy or recreated. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { accountHash } from "../../../../src/core/index.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { seedsOf } from "../../../support/seeds.ts";
import { slowTest } from "../../../support/slow.ts";
import { Harness, type Loose } from "../harness.ts";
import { restore as restoreBackup, takeBackup } from "../migration/transfers.ts";
import { connect, copyStore } from "./pair.ts";

const DAY = 86_400_000;
const BUCKET = { max_msgs_per_subject: 1, allow_direct: true };
const bodies = (h: Harness): string[] => h.messages().map(({ body }) => body);

class Pair {
  readonly origin = new Harness();
  readonly target = new Harness();
  #cut = (): void => {};

  constructor(kind: string, config: Loose = {}, from: Loose = {}, own: Loose = {}) {
    this.origin.addStream(config);
    const origin = { name: "S", external: { api: "$JS.far.API" }, ...from };
    const mirror = { ...config, retention: "limits", mirror: origin, mirror_direct: true };
    this.target.addStream({
      subjects: undefined,
      ...own,
      ...(kind === "mirror" ? mirror : { sources: [origin] }),
    });
    this.apart(() => {});
  }

  get error(): string {
    const { mirror, sources } = this.target.api("STREAM.INFO.S");
    return (mirror ?? sources[0]).error?.description ?? "";
  }

  /** Each word is a message. Its first letter is its key. */
  put(words: string): void {
    for (const word of words.split(" ")) {
      equal(this.origin.publish(`s.${word[0]}`, word).error, undefined);
      this.origin.advance(10);
    }
  }

  pass(duration = 15_000): void {
    for (let passed = 0; passed < duration; passed += 100)
      [this.origin, this.target].forEach((h) => h.advance(100));
  }

  /** Runs `work` while the link is down. */
  apart<T>(work: () => T, duration?: number): T {
    this.#cut();
    this.pass(200);
    // A harness repeats its random names after a restart, so the consumers of a check must have expired.
    this.origin.advance(6000);
    const result = work();
    this.#cut = connect(this.origin, this.target);
    this.pass(duration);
    return result;
  }

  recreate(config: Loose = {}): void {
    this.origin.api("STREAM.DELETE.S");
    this.origin.addStream(config);
  }

  /** A direct get at the target, or null if nobody answers. */
  read(key: string): string | null {
    return this.target.requestMany(`$JS.API.DIRECT.GET.S.s.${key}`)[0]?.body ?? null;
  }
}

for (const retention of ["workqueue", "limits", "interest"]) {
  test(`a source copies exactly the new messages of a restored ${retention} stream, whatever its clock`, () => {
    for (const later of ["x", "x y z", "u v w x y z"])
      for (const clock of [0, DAY, -DAY]) {
        const pair = new Pair("source", { retention });
        pair.put("a");
        pair.pass();
        // The copy has two messages that are not confirmed.
        const restore = pair.apart(() => (pair.put("b c"), copyStore(pair.origin)));
        pair.put("d e f");
        pair.pass();
        pair.apart(() => (restore(clock), pair.put(later)));
        pair.apart(() => pair.target.restart());
        equal(bodies(pair.target).join(" "), `a b c d e f ${later}`, `clock ${clock}`);
        if (retention !== "limits") deepEqual(bodies(pair.origin), []);
      }
  });
}

const series = (letter: string, count: number): string =>
  Array.from({ length: count }, (_, i) => letter + i).join(" ");

for (const retention of ["workqueue", "limits"])
  for (const [count, isPurged] of [
    [20, false],
    [300, false],
    [300, true],
  ] as const)
    test(`a source loses none of ${count} messages of a ${retention} stream whose clock goes back with its disk${isPurged ? ", also without its own copies" : ""}`, () => {
      const pair = new Pair("source", { retention });
      pair.put("a");
      pair.pass();
      const restore = pair.apart(() => (pair.put("b c"), copyStore(pair.origin)));
      const dateOfCopy = pair.origin.date;
      pair.origin.advance(DAY);
      pair.put(series("o", 250));
      pair.pass();
      pair.apart(() => {
        pair.target.restart({ kill: true });
        if (isPurged) pair.target.api("STREAM.PURGE.S");
        restore(dateOfCopy - pair.origin.date);
        pair.put(series("n", count));
      });
      const got = bodies(pair.target).join(" ");
      if (isPurged) equal(got.slice(got.indexOf("n0")), series("n", count));
      else equal(got, `a b c ${series("o", 250)} ${series("n", count)}`);
    });

test("a repeat whose copy is gone does not make the source copy the following ones again", () => {
  const pair = new Pair("source", { retention: "workqueue" });
  pair.put("a");
  pair.pass();
  const restore = pair.apart(() => (pair.put("b c"), copyStore(pair.origin)));
  for (let i = 0; i < 8; i++) {
    pair.put(series("o", 32));
    pair.pass(2000);
  }
  pair.target.api("STREAM.PURGE.S", { filter: "s.b" });
  pair.apart(() => (restore(), pair.put("n")));
  equal(
    bodies(pair.target)
      .filter((body) => !body.startsWith("o"))
      .join(" "),
    "a c b n",
  );
  match(pair.target.clock.lines.join("\n"), /gone back to sequence 2, whose copy is gone/);
});

test("the times of recent copies prove a repeat after the copies have left and the target has crashed", () => {
  const pair = new Pair("source", { retention: "workqueue" });
  pair.put("a");
  pair.pass();
  const restore = pair.apart(() => (pair.put(series("o", 40)), copyStore(pair.origin)));
  pair.target.api("STREAM.PURGE.S");
  pair.apart(() => (pair.target.restart({ kill: true }), restore(), pair.put("n")));
  deepEqual(bodies(pair.target), ["n"]);
});

for (const retention of ["workqueue", "limits"])
  test(`a stream that is restored from a backup continues at its position in a ${retention} stream`, () => {
    const pair = new Pair("source", { retention }, {}, { subjects: ["own"] });
    const { origin, target } = pair;
    pair.put("a b c");
    pair.pass();
    pair.apart(() => {
      pair.put("d");
      target.advance(origin.date - target.date + 1000);
      target.publish("own", "later");
      target.api("STREAM.PURGE.S", { seq: 2 });
      target.api("STREAM.MSG.DELETE.S", { seq: 3 });
      const { config, backup } = takeBackup(target);
      target.api("STREAM.DELETE.S");
      equal(restoreBackup(target, backup, config).error, undefined);
    });
    equal(bodies(target).join(" "), "b later d");
  });

test("a work queue loses nothing if it is restored twice from a copy that lacks the source's consumer", () => {
  const pair = new Pair("source", { retention: "workqueue" });
  const restore = pair.apart(() => {
    for (const name of pair.origin.js.accounts.get("A")?.streams.get("S")?.consumers.keys() ?? [])
      pair.origin.api(`CONSUMER.DELETE.S.${name}`);
    return copyStore(pair.origin);
  });
  for (const words of ["a b c", "d e", "f g h i"]) pair.apart(() => (restore(), pair.put(words)));
  equal(bodies(pair.target).join(""), "abcdefghi");
});

test("a recreated origin with the times of the old one is copied whole", () => {
  const pair = new Pair("source", { max_msgs: 3 });
  const began = pair.origin.date;
  for (const word of "abcdef") {
    pair.put(word);
    pair.pass(1000);
  }
  pair.apart(() => {
    pair.origin.setClock(began + 500 - pair.origin.date);
    pair.recreate({ max_msgs: 3 });
    pair.put("u v w x");
  });
  equal(bodies(pair.target).join(""), "abcdefvwx");
});

const CHANGES: Record<string, (pair: Pair, restore: (downFor?: number) => void) => void> = {
  "recreated with more keys": (pair) => (pair.recreate(BUCKET), pair.put("a9 v w x y z")),
  "recreated with fewer keys": (pair) => (pair.recreate(BUCKET), pair.put("a9")),
  "recreated empty": (pair) => pair.recreate(BUCKET),
  "recreated as a work queue": (pair) => (
    pair.recreate({ retention: "workqueue" }),
    pair.put("a9")
  ),
  restored: (_, restore) => restore(),
  "restored and grown": (pair, restore) => (restore(), pair.put("a9 x y z")),
  "restored and overwritten": (pair, restore) => (restore(), pair.put("a9 x1 x2 x3 x4")),
  "restored with a slow clock": (pair, restore) => (restore(-DAY), pair.put("a9 x1 x2 x3 x4")),
};

for (const [name, change] of Object.entries(CHANGES)) {
  test(`a mirror of a bucket that is ${name} keeps its messages and stops answering`, () => {
    const pair = new Pair("mirror", BUCKET);
    pair.put("a b");
    const restore = pair.apart(() => copyStore(pair.origin));
    pair.put("c d e");
    pair.pass();
    equal(pair.read("a"), "a");
    pair.apart(() => change(pair, restore));
    for (let round = 0; round < 2; round++) {
      match(pair.error, /has diverged.*delete the mirror/);
      deepEqual([bodies(pair.target).join(""), pair.read("a")], ["abcde", null]);
      pair.apart(() => pair.target.restart());
    }
    pair.target.updateStream({ mirror: undefined, mirror_direct: false, subjects: ["s.>"] });
    equal(pair.read("a"), "a");
  });
}

test("a mirror that has diverged goes on once the origin has its last message again", () => {
  const pair = new Pair("mirror", BUCKET);
  pair.put("a b");
  const restore = pair.apart(() => copyStore(pair.origin));
  pair.apart(() => (pair.recreate(BUCKET), pair.put("x y z")));
  match(pair.error, /has diverged/);
  pair.apart(() => (restore(), pair.put("c")));
  deepEqual([pair.error, bodies(pair.target).join(""), pair.read("c")], ["", "abc", "c"]);
});

test("a mirror follows an origin that is recreated with a higher first sequence", () => {
  const pair = new Pair("mirror", BUCKET);
  pair.put("a b");
  pair.pass();
  pair.apart(() => (pair.recreate({ ...BUCKET, first_seq: 100 }), pair.put("c")));
  deepEqual([pair.error, pair.target.seqs()], ["", [1, 2, 100]]);
});

test("a mirror whose note has no times still notices a restored origin", () => {
  const pair = new Pair("mirror", BUCKET);
  const restore = pair.apart(() => copyStore(pair.origin));
  pair.put("a b c");
  pair.pass();
  pair.apart(() => {
    const { store } = pair.target.js.accounts.get("A")?.streams.get("S") ?? ({} as Loose);
    store.setNote(`source S:${accountHash("$JS.far.API")} > >`, '{"version":1,"seq":3}');
    pair.target.advance(10);
    pair.target.restart({ kill: true });
    restore();
    pair.put("w x y z");
  });
  match(pair.error, /has diverged/);
});

test("a check of an unchanged origin takes one request, and fetches no payload again", () => {
  const pair = new Pair("mirror");
  pair.put("a b");
  pair.pass();
  const [requests, deliveries] = [
    pair.origin.subscribe("$JS.API.>"),
    pair.target.subscribe("$JS.M.*"),
  ];
  pair.apart(() => {});
  deepEqual([requests.length, deliveries.filter(({ body }) => body !== "").length], [2, 0]);
});

/** One random change that leaves the origin's history intact. */
function disturb(pair: Pair, random: Random, seq: number): void {
  const { origin, target } = pair;
  const changes = [
    () => origin.api("STREAM.MSG.DELETE.S", { seq: seq - random.below(3) }),
    () => origin.api("STREAM.PURGE.S", random.pick([{}, { keep: 1 }, { filter: "s.a" }])),
    () => origin.setClock(random.pick([-DAY, -5000, DAY, 400 * DAY])),
    () => origin.restart({ downFor: random.pick([0, -DAY, DAY]), kill: random.chance(0.5) }),
    () => target.restart({ kill: random.chance(0.5) }),
    () => target.api("STREAM.PURGE.S", { filter: "s.b" }),
  ];
  random.pick(changes)();
}

for (const kind of ["mirror", "source"]) {
  slowTest(`removals, clocks and restarts never stop a ${kind} or make it repeat`, () => {
    for (const seed of seedsOf(30)) {
      const random = new Random(seed);
      const config = random.pick([BUCKET, {}, { retention: "workqueue" }]);
      const from = random.pick([{}, {}, { filter_subject: "s.a" }, { opt_start_seq: 5 }]);
      const pair = new Pair(kind, config, from);
      let seq = 0;
      for (let step = 0; step < 15; step++) {
        const change = (): void => {
          for (let left = random.below(4); left > 0; left--)
            pair.put(`${random.pick(["a", "a", "b", "c"])}${++seq}`);
          disturb(pair, random, seq);
        };
        pair.apart(change, random.pick([0, 300, 4000]));
      }
      pair.put("a.end");
      pair.pass();
      const copied = bodies(pair.target);
      const warnings = pair.target.clock.lines.filter((line) => /diverged|restored/.test(line));
      deepEqual([pair.error, warnings, copied.at(-1)], ["", [], "a.end"], `seed ${seed}`);
      equal(new Set(copied).size, copied.length, `seed ${seed}`);
    }
  });
}

slowTest(
  "after restores of either side, a source has each message that the origin has, once",
  () => {
    for (const seed of seedsOf(30)) {
      const random = new Random(seed);
      const retention = random.pick(["limits", "workqueue"]);
      const pair = new Pair("source", { retention });
      let count = 0;
      const put = (): string[] =>
        Array.from({ length: random.below(5) }, () => `a${++count}`).filter(
          (word) => (pair.put(word), true),
        );
      for (let round = 0; round < 4; round++) {
        const side = random.pick([pair.origin, pair.target]);
        const restore = pair.apart(() => (put(), copyStore(side)), random.pick([0, 4000]));
        put();
        pair.pass(random.pick([300, 4000]));
        const due = pair.apart(() => (restore(), put(), bodies(pair.origin)));
        const copied = bodies(pair.target);
        ok(
          due.every((word) => copied.includes(word)),
          `seed ${seed}: ${due.join()} in ${copied.join()}`,
        );
        equal(new Set(copied).size, copied.length, `seed ${seed}: ${copied.join()}`);
      }
    }
  },
);
