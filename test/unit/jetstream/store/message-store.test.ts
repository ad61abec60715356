/** The message store's queries against a plain model, and its behaviour across restarts. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { finish, isSubset, type Latin1, latin1Bytes } from "../../../../src/core/index.ts";
import { openStorage } from "../../../../src/jetstream/open-storage.ts";
import {
  MessageView,
  findFirst,
  finishBlocking,
  StreamCatalog,
} from "../../../../src/jetstream/store/index.ts";
import type { MessageStore, StreamStorage } from "../../../../src/jetstream/store/index.ts";
import { readFile, SimulatedDisk, StorageError } from "../../../../src/storage/index.ts";
import { nodeEncryption } from "../../../../src/storage/node/index.ts";
import { Random, VirtualHost } from "../../storage/virtual-host.ts";
import { contents, get, put, type Plain } from "./messages.ts";
import { seedsOf } from "../../../support/seeds.ts";

const SUBJECTS = ["a", "a.b", "a.c", "a.b.c", "b.b", "b.*x", "c.1", "c.2", "c.3", "c.4", "c.5"];
const FILTERS = [[], ["a.b"], ["a.>"], ["*.b"], ["a", "c.2"], ["c.*", "a.c"], ["none"], ["*"]];

function setUp(segmentBytes = 2000) {
  const host = new VirtualHost();
  const disk = new SimulatedDisk(host);
  const open = () => new StreamCatalog({ host, disk, segmentBytes });
  const it = {
    host,
    disk,
    catalog: open(),
    restart(between = () => {}) {
      host.wait((done) => it.catalog.close(done));
      between();
      it.catalog = open();
      return it.catalog.recover("A");
    },
    holds: (text: string) =>
      disk.paths().filter((path) => Buffer.from(readFile(disk, path) ?? []).includes(text)),
  };
  return it;
}

function compare(store: MessageStore, model: Map<number, Plain>, random: Random): void {
  const patterns = random.pick(FILTERS) as Latin1[];
  const filter = store.filter(patterns);
  const all = [...model.keys()];
  const subjectOf = (seq: number) => model.get(seq)?.subject as Latin1;
  const matches = all.filter(
    (seq) => filter === null || patterns.some((p) => isSubset(subjectOf(seq), p)),
  );
  const at = Math.max(0, (all.length > 0 ? random.pick(all) : 1) + random.between(-2, 2));
  equal(store.messages, model.size);
  equal(store.firstSeq, all[0] ?? (store.lastSeq === 0 ? 0 : store.lastSeq + 1));
  const sizes = [...model.values()].map((m) =>
    store.sizeOf(m.subject.length, m.header.length, m.payload.length),
  );
  equal(
    store.bytes,
    sizes.reduce((a, b) => a + b, 0),
  );
  equal(store.numSubjects, new Set(all.map(subjectOf)).size);
  deepEqual(get(store, at), model.get(at) ?? null);
  equal(store.nextSeq(filter, at), matches.find((seq) => seq >= at) ?? 0);
  equal(store.previousSeq(filter, at), matches.findLast((seq) => seq <= at) ?? 0);
  const pending = store.countFrom(filter, at);
  ok(pending.advance(store.lastSeq));
  equal(pending.count, matches.filter((seq) => seq >= at).length);
  const lasts = new Map(matches.filter((seq) => seq <= at).map((seq) => [subjectOf(seq), seq]));
  deepEqual(
    finish(store.lastPerSubject(filter, at)),
    [...lasts.values()].sort((a, b) => a - b),
  );
  const time = model.get(at)?.time ?? random.below(600);
  const timely = all.find((seq) => (model.get(seq)?.time ?? 0) >= time);
  equal(
    finishBlocking(findFirst(store, 0, store.lastSeq, (m) => m.time < time)),
    timely ?? store.lastSeq + 1,
  );
  const subject = latin1Bytes(random.pick(SUBJECTS));
  const handle = store.findSubject(subject, 0, subject.length);
  const own = all.filter((seq) => subjectOf(seq) === Buffer.from(subject).toString());
  deepEqual(
    [store.subjectCount(handle), store.subjectFirstSeq(handle), store.subjectLastSeq(handle)],
    [own.length, own[0] ?? 0, own.at(-1) ?? 0],
  );
}

for (const kind of ["memory", "file"] as const) {
  test(`a ${kind} store answers like a plain list of its messages`, () => {
    for (const seed of seedsOf(1)) {
      const random = new Random(seed);
      const it = setUp();
      const model = new Map<number, Plain>();
      let store: MessageStore = it.catalog.create("A", "S", kind, "{}");
      for (let time = 1; time < 600; time++) {
        const action = random.below(100);
        const some = model.size > 0 ? random.pick([...model.keys()]) : 1;
        if (action < 65) {
          const header = random.pick(["", "NATS/1.0\r\n\r\n"]);
          const payload = String(time).repeat(random.below(40));
          const message = { subject: random.pick(SUBJECTS), header, payload, time, nanos: 999_999 };
          model.set(put(store, message.subject, payload, message), message);
        } else if (action < 88) equal(store.remove(some, random.chance(0.1)), model.delete(some));
        else if (action < 89) {
          const doomed = [...model.keys()].filter((seq) => seq < some);
          equal(finish(store.purge({ below: some })), doomed.length);
          for (const seq of doomed) model.delete(seq);
        } else if (action < 91) {
          const doomed = [...model].filter(([, m]) => m.subject === "a.b").slice(0, -1);
          equal(
            finish(store.purge({ filter: store.filter(["a.b" as Latin1]), keep: 1 })),
            doomed.length,
          );
          for (const [seq] of doomed) model.delete(seq);
        } else if (action < 93) store.skipTo(store.lastSeq + random.pick([1, 3, 2 ** 33]));
        else if (action < 97) it.host.run(random.pick([0, 1001]), random.between(1, 30));
        else if (action < 98) store.configure({ compress: random.chance(0.5), isAsync: false });
        else if (kind === "file") store = it.restart()[0]?.store as MessageStore;
        compare(store, model, random);
      }
      deepEqual(contents(store), model);
      deepEqual(it.host.lines, []);
    }
  });
}

test("bytes are counted as nats-server counts them", () => {
  const { catalog } = setUp();
  const sizes = (["memory", "file"] as const).map((kind) => {
    const store = catalog.create("A", kind, kind, "{}");
    put(store, "foo", "hello");
    put(store, "foo", "hello", { header: "NATS/1.0\r\n\r\n" });
    return [store.sizeAt(1), store.sizeAt(2)];
  });
  deepEqual(sizes, [
    [24, 36],
    [38, 54],
  ]);
});

test("an emptied stream keeps its last sequence, its last time and its notes", () => {
  const it = setUp();
  const store = it.catalog.create("A", "S", "file", "{}");
  store.setNote("source", "17");
  for (let i = 1; i <= 100; i++) put(store, "s", "gone".repeat(30), { time: i, nanos: 5 });
  finish(store.purge());
  it.host.run(5000);
  deepEqual(it.holds("gonegone"), []);
  const again = it.restart()[0]?.store;
  deepEqual(
    [
      again?.firstSeq,
      again?.lastSeq,
      again?.lastTime(),
      again?.firstTime(),
      again?.getNote("source"),
    ],
    [101, 100, { time: 100, nanos: 5 }, null, "17"],
  );
});

test("damage that the checkpoint hides is found when the message is read", () => {
  const it = setUp();
  const store = it.catalog.create("A", "S", "file", "{}");
  for (let i = 1; i <= 100; i++) put(store, "s", `<message ${i}>`.padEnd(100));
  const again = it.restart(() => {
    const [path = ""] = it.holds("<message 50>");
    it.disk.flipBit(path, Buffer.from(readFile(it.disk, path) ?? []).indexOf("<message 50>"));
  })[0]?.store as MessageStore;
  const removed: number[] = [];
  again.listener = { removed: (seq) => removed.push(seq) };
  equal(again.messages, 100);
  equal(contents(again).size, 99);
  deepEqual([again.messages, removed, again.lost?.msgs], [99, [50], [50]]);
  it.host.run();
  match(it.host.lines.join(), /error: Storage of stream 'A > S' lost sequence 50/);
});

test("transient loads never overwrite the bytes of other loads", () => {
  const store = setUp(1_000_000).catalog.create("A", "S", "file", "{}");
  const payloadOf = (seq: number) => `<message ${seq}>`.padEnd(1000 + seq);
  for (let seq = 1; seq <= 600; seq++) put(store, "s", payloadOf(seq));
  const transient = new MessageView({ isTransient: true });
  const kept: MessageView[] = [];
  for (let seq = 1; seq <= 600; seq++) {
    ok(store.load(seq, transient));
    equal(Buffer.from(transient.payload()).toString(), payloadOf(seq));
    const view = new MessageView();
    if (seq % 250 === 0 && store.load(seq, view)) kept.push(view);
  }
  deepEqual(
    kept.map((view) => Buffer.from(view.payload()).toString()),
    [250, 500].map(payloadOf),
  );
});

test("names stay inside the folder and apart from each other", () => {
  const it = setUp();
  const names = [
    "..",
    "../x",
    "a/b",
    "a\\b",
    "CON",
    "x",
    "X",
    "é",
    "e\u0301",
    "\0",
    "C:",
    "n".repeat(255),
  ];
  for (const name of names)
    it.catalog.create("A", name, "file", "{}").createConsumer(name, "{}", false);
  const found = it.restart();
  deepEqual(found.map(({ name }) => name).sort(), names.toSorted());
  for (const { name, store } of found) equal(store?.recoverConsumers()[0]?.name, name);
  for (const path of it.disk.paths()) match(path, /^frond\.store(\/[\w$%-]{1,90})+(\.log)?$/);
  const folders = it.disk.list(it.disk.paths()[0]?.split("/").slice(0, 3).join("/") ?? "");
  equal(new Set(folders.map((folder) => folder.toLowerCase())).size, names.length);
});

test("a deleted stream leaves no files, and its name can be used at once", () => {
  const it = setUp();
  const old = it.catalog.create("A", "S", "file", "old");
  put(old, "s", "first life");
  old.createConsumer("C", "{}", false);
  it.host.run();
  old.destroy();
  put(it.catalog.create("A", "S", "file", "new"), "s", "second life");
  old.destroy();
  const store = it.restart()[0]?.store;
  deepEqual([store?.meta, store?.messages, store?.recoverConsumers()], ["new", 1, []]);
  store?.destroy();
  deepEqual([it.restart(), it.disk.paths(), it.catalog.accounts()], [[], [], []]);
});

test("a stream whose metadata is lost is offline, and its files stay", () => {
  const it = setUp();
  put(it.catalog.create("A", "S", "file", "the config"), "s", "precious");
  const [found] = it.restart(() => {
    for (const path of it.holds("the config")) {
      const bytes = Buffer.from(readFile(it.disk, path) ?? []);
      for (const at of [bytes.indexOf("the config"), bytes.lastIndexOf("config")])
        it.disk.flipBit(path, at);
    }
  });
  ok(found?.store === null);
  deepEqual([found.name, it.holds("precious").length], ["S", 1]);
  match(found.reason, /metadata .* is damaged/);
});

test("encryption hides everything, can be added later, and its key can be changed", () => {
  const { host, disk, holds } = setUp();
  const open = (keys: Parameters<typeof nodeEncryption>[0] | null) =>
    host.wait<StreamStorage | StorageError>((done) =>
      openStorage(
        { host, disk, syncInterval: 1000, encryption: keys && nodeEncryption(keys) },
        done,
      ),
    );
  const use = (keys: Parameters<typeof open>[0], messages: number): void => {
    const storage = open(keys) as StreamStorage;
    const store =
      storage.recover("A")[0]?.store ?? storage.create("A", "S", "file", "secret config");
    if (store.recoverConsumers().length === 0) store.createConsumer("C", "secret filter", false);
    put(store, "secret.subject", "secret payload");
    equal(contents(store).size, messages);
    host.run(5000);
    host.wait((done) => storage.close(done));
  };
  use(null, 1);
  equal(holds("secret").length, 4);
  use({ key: "one" }, 2);
  deepEqual(holds("secret"), []);
  for (const wrong of [null, { key: "two" }]) equal((open(wrong) as StorageError).code, "key");
  use({ key: "two", prevKey: "one", cipher: "aes" }, 3);
  use({ key: "two" }, 4);
  ok(open({ key: "one" }) instanceof StorageError);
});

test("a mirror can rewind to a loss and store the same sequences again", () => {
  const it = setUp();
  const fill = (store: MessageStore): void => {
    while (store.lastSeq < 40) put(store, "s", `<message ${store.lastSeq + 1}>`.padEnd(100));
  };
  const first = it.catalog.create("A", "S", "file", "old config");
  fill(first);
  first.saveMeta("new config");
  const expected = contents(first);
  const store = it.restart(() => {
    it.disk.truncate(it.disk.paths().find((path) => path.endsWith("index")) ?? "", 0);
    const [path = ""] = it.holds("<message 20>");
    it.disk.truncate(path, Buffer.from(readFile(it.disk, path) ?? []).indexOf("<message 20>"));
  })[0]?.store as MessageStore;
  deepEqual([store.lost?.msgs[0], store.lastSeq], [20, 40]);
  store.rewind(19);
  deepEqual([store.lost, store.lastSeq, store.messages], [null, 19, 19]);
  fill(store);
  const again = it.restart()[0]?.store as MessageStore;
  deepEqual([contents(again), again.meta, again.lost], [expected, "new config", null]);
});

test("a draft exists after a restart only if it was finished", () => {
  const it = setUp();
  put(it.catalog.createDraft("A", "half", "file", "{}"), "s", "one");
  const whole = it.catalog.createDraft("A", "whole", "file", "{}");
  equal(
    it.host.wait((done) => whole.finishDraft(done)),
    null,
  );
  deepEqual(
    it.restart().map(({ name }) => name),
    ["whole"],
  );
});
