/** Counts of matches in a large stream: what they read, and that they stay exact while it changes. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { effort, finish, type Latin1 } from "../../../../src/core/index.ts";
import type { MatchCount } from "../../../../src/jetstream/store/index.ts";
import { Random } from "../../storage/virtual-host.ts";
import { seedsOf } from "../../../support/seeds.ts";
import { Harness } from "../harness.ts";
import { LargeStream } from "./large-stream.ts";
import { put } from "./messages.ts";

const subjectOf = (seq: number): string => `d${seq % 5}.s${seq % 2}`;

function filled(count: number): LargeStream {
  const it = new LargeStream();
  for (let seq = 1; seq <= count; seq++) put(it.store, subjectOf(seq), "");
  return it.restart("stop");
}

test("a count reads the index only up to the nearest end, or to an earlier count", () => {
  const { store, disk } = filled(20_000);
  const rowsRead = (from: number): number => {
    disk.bytesRead = 0;
    const matches = store.countFrom(store.filter(["d3.>" as Latin1]), from + 1);
    while (!matches.advance(store.lastSeq));
    equal(matches.count, (20_000 - from) / 5);
    return disk.bytesRead / 20;
  };
  for (const [from, distance] of [
    [1000, 1000],
    [19_000, 1000],
    [9000, 8000],
    [9000, 0],
    [9500, 500],
    [8700, 300],
  ] as const) {
    const rows = rowsRead(from);
    ok(rows <= 1.2 * distance, `${rows} rows for a count from ${from}`);
  }
});

test("a reader's direct batches do not count the rest of a rotating stream again", () => {
  const h = new Harness();
  h.addStream({
    allow_direct: true,
    subjects: [0, 1, 2, 3, 4].map((n) => `d${n}.>`),
    max_msgs: 20_000,
  });
  for (let seq = 1; seq <= 20_000; seq++) h.send(subjectOf(seq));
  h.advance(10);
  let [seq, lastSeq] = [4001, 20_000];
  for (let round = 0; round < 20; round++) {
    const before = effort.steps;
    const query = { seq, next_by_subj: "d3.>", batch: round === 0 ? 1005 : 5 };
    const { headers } = h.requestMany("$JS.API.DIRECT.GET.S", query).at(-1) ?? {};
    const spent = effort.steps - before;
    seq = Number(headers?.["Nats-Last-Sequence"]) + 1;
    const later = (lastSeq - 9000) / 5 - 5 * (round + 1);
    deepEqual([seq, Number(headers?.["Nats-Num-Pending"])], [9024 + 25 * round, later]);
    ok(round === 0 || spent < 2000, `${spent} steps in round ${round}`);
    for (let i = 0; i < 5; i++) h.publish(subjectOf(++lastSeq));
  }
});

for (const seed of seedsOf(1)) {
  test(`counts that share bookmarks stay exact through changes (seed ${seed})`, () => {
    const random = new Random(seed);
    const { store, disk } = filled(10_000);
    const live = new Set(Array.from({ length: 10_000 }, (_, i) => i + 1));
    const running = new Set<{ matches: MatchCount; from: number; prefix: string }>();
    const matching = (prefix: string, from: number): number[] =>
      [...live].filter((seq) => seq >= from && subjectOf(seq).startsWith(prefix));
    store.listener = {
      removed(seq, subject) {
        live.delete(seq);
        for (const { matches, from } of running) if (seq >= from) matches.removed(seq, subject);
      },
    };
    // A step of a count then covers only a few pages.
    disk.readDelay = 1;
    let next = 1;
    for (let checked = 0; checked < 100;) {
      if (running.size < 3) {
        const prefix = `d${random.below(2)}.`;
        const from = random.pick([next, Math.max(1, next - 300), 1 + random.below(6000)]);
        const matches = store.countFrom(store.filter([`${prefix}>` as Latin1]), from);
        running.add({ matches, from, prefix });
      }
      for (const near of [0, next - random.below(300), next, random.below(store.lastSeq)])
        store.remove(store.nextSeq(null, near));
      for (let i = 0; i < 3; i++) live.add(put(store, subjectOf(store.lastSeq + 1), ""));
      const one = random.pick([...running]);
      if (!one.matches.advance(store.lastSeq)) continue;
      const expected = matching(one.prefix, one.from);
      equal(one.matches.count, expected.length);
      running.delete(one);
      next = one.from;
      for (const seq of expected.slice(0, random.below(4))) {
        one.matches.pass(next, seq);
        next = seq + 1;
      }
      if (++checked % 25 !== 0) continue;
      // Consumers count again after a purge.
      running.clear();
      finish(store.purge({ filter: store.filter(["d1.s0" as Latin1]), below: 40 * checked }));
      for (const seq of live) if (!store.has(seq)) live.delete(seq);
    }
  });
}

test("more counts than there are bookmarks all finish", () => {
  const { store, disk } = filled(10_000);
  disk.readDelay = 1;
  const filter = store.filter(["d3.>" as Latin1]);
  const counts = Array.from({ length: 70 }, (_, i) => store.countFrom(filter, 501 + 5 * i));
  for (let left = counts; left.length > 0;) left = left.filter((one) => !one.advance(10_000));
  deepEqual(
    counts.map(({ count }) => count),
    counts.map((_, i) => 1900 - i),
  );
});
