/** Queries on a store with many subjects: their results, and their cost in counted steps. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import {
  effort,
  finish,
  hashBytes,
  isSubset,
  type Latin1,
  latin1Bytes,
} from "../../../../src/core/index.ts";
import {
  type MessageStore,
  MessageView,
  StreamCatalog,
} from "../../../../src/jetstream/store/index.ts";
import { SimulatedDisk } from "../../../../src/storage/index.ts";
import { Random, VirtualHost } from "../../storage/virtual-host.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";
import { checkIndex, put } from "./messages.ts";

const FIELDS = ["name", "site", "seen", "fw"];

function bucket(devices: number): MessageStore {
  const store = new StreamCatalog({ host: new VirtualHost() }).create("A", "S", "memory", "{}");
  for (let i = 0; i < devices; i++) for (const field of FIELDS) put(store, `kv.d${i}.${field}`, "");
  return store;
}

function matching(store: MessageStore, patterns: readonly Latin1[]): number[] {
  return Array.from({ length: store.lastSeq }, (_, i) => i + 1).filter((seq) => {
    const subject = store.subjectAt(seq);
    return subject !== null && patterns.some((pattern) => isSubset(subject, pattern));
  });
}

test("wildcard lookups cost a small fraction of the stream, wherever the wildcard is", () => {
  const store = bucket(15_000);
  for (const pattern of ["kv.d7000.>", "*.d7000.*"]) {
    const filter = store.filter([pattern as Latin1]);
    const before = effort.steps;
    deepEqual(finish(store.lastPerSubject(filter)), [28_001, 28_002, 28_003, 28_004]);
    equal(store.nextSeq(filter, 0), 28_001);
    equal(store.nextSeq(filter, 28_005), 0);
    equal(store.previousSeq(filter, store.lastSeq), 28_004);
    const pending = store.countFrom(filter, 28_002);
    ok(pending.advance(store.lastSeq));
    equal(pending.count, 3);
    ok(effort.steps - before < 3000, `${pattern} took ${effort.steps - before} steps`);
  }
});

test("the token index stays exact through removals, reused ids, deep subjects and restarts", () => {
  const random = new Random(FIRST_SEED);
  const host = new VirtualHost();
  const disk = new SimulatedDisk(host);
  let catalog = new StreamCatalog({ host, disk });
  let store: MessageStore = catalog.create("A", "S", "file", "{}");
  const tokens = (): string[] => [
    ...Array<string>(random.chance(0.01) ? random.between(28, 40) : 0).fill("x"),
    ...Array.from({ length: random.between(2, 4) }, () => `t${random.below(40)}`),
  ];
  const pattern = (): string =>
    tokens()
      .map((token) => (random.chance(0.3) ? "*" : token))
      .join(".") + random.pick(["", ".>"]);
  for (let round = 0; round < 3; round++) {
    for (let i = 0; i < 6000; i++) put(store, tokens().join("."), "");
    for (let i = 0; i < 2000; i++) store.remove(random.between(1, store.lastSeq));
    for (const count of [0, 1, 1, 1, 1, 2, 3, 9]) {
      const given = count === 0 ? [`${"x.".repeat(33)}>`] : Array.from({ length: count }, pattern);
      const filter = store.filter(given as Latin1[]);
      const all = matching(store, given as Latin1[]);
      const at = random.between(1, store.lastSeq);
      const upTo = all.filter((seq) => seq <= at);
      equal(store.nextSeq(filter, at), all.find((seq) => seq >= at) ?? 0);
      equal(store.previousSeq(filter, at), upTo.at(-1) ?? 0);
      const lasts = new Map(upTo.map((seq) => [store.subjectAt(seq), seq]));
      deepEqual(
        finish(store.lastPerSubject(filter, at)),
        [...lasts.values()].sort((a, b) => a - b),
      );
    }
    host.wait((done) => catalog.close(done));
    catalog = new StreamCatalog({ host, disk });
    store = catalog.recover("A")[0]?.store as MessageStore;
  }
});

test("a count that takes several steps stays exact while messages come and go", () => {
  const random = new Random(FIRST_SEED);
  const store = bucket(10_000);
  for (let i = 0; i < 80_000; i++) put(store, "kv.busy.seen", "");
  const patterns = ["kv.>" as Latin1];
  for (const from of [1, 20_000, 45_000]) {
    const pending = store.countFrom(store.filter(patterns), from);
    store.listener = { removed: (seq, subject) => seq >= from && pending.removed(seq, subject) };
    let steps = 0;
    for (; !pending.advance(store.lastSeq); steps++) {
      for (let i = 0; i < 100; i++) {
        store.remove(random.between(1, store.lastSeq));
        put(store, `kv.d${random.below(20_000)}.fw`, "");
      }
    }
    ok(steps > 1);
    equal(pending.count, matching(store, patterns).filter((seq) => seq >= from).length);
  }
  const busy = matching(store, ["kv.busy.*" as Latin1]);
  const upTo = busy[10] as number;
  store.remove(upTo + 1);
  deepEqual(finish(store.lastPerSubject(store.filter(["kv.busy.*" as Latin1]), upTo)), [upTo]);
});

test("a message is counted under its own subject, whatever hash comes with it", () => {
  const random = new Random(FIRST_SEED);
  // Under the second key, all subjects have the same hash.
  for (const word of [() => random.below(2 ** 31), () => 12_345]) {
    const hashKey = Int32Array.from({ length: 256 }, word);
    const host = Object.assign(new VirtualHost(), { hashKey });
    const store = new StreamCatalog({ host }).create("A", "S", "memory", "{}");
    const anySubject = () => latin1Bytes(`s.${10 + random.below(40)}`);
    for (let i = 0; i < 500; i++) {
      const subject = anySubject();
      const view = new MessageView().set(subject, null, subject);
      view.likelyHash = hashBytes(hashKey, random.chance(0.5) ? subject : anySubject(), 0, 4);
      store.remove(random.below(store.store(view)));
    }
    checkIndex(store);
  }
});
