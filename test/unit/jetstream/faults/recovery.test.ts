/** A stream or consumer that fails at a start is opened once more, and is otherwise offline with its files. */
import { deepEqual, equal, match, ok, throws } from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { StreamCatalog } from "../../../../src/jetstream/store/index.ts";
import { MessageIndex } from "../../../../src/jetstream/store/message-index.ts";
import { SubjectTable } from "../../../../src/jetstream/store/subject-table.ts";
import { Stream } from "../../../../src/jetstream/stream/stream.ts";
import { folderName, readFile, StorageError } from "../../../../src/storage/index.ts";
import { openNodeDisk } from "../../../../src/storage/node/index.ts";
import { ConsumerCursor } from "../../../../src/jetstream/consumer/cursor.ts";
import { VirtualHost } from "../../storage/virtual-host.ts";
import { Harness } from "../harness.ts";

const ACCOUNT = `frond.store/streams/${folderName("A")}`;
const FOLDER = `${ACCOUNT}/${folderName("S")}`;
const [OFFLINE, CONSUMER_OFFLINE, COUNT] = [10194, 10195, 60];
const ignore = (): void => {};
const bug = (): never => {
  throw new Error("a bug");
};

const addConsumer = (h: Harness, name = "C") =>
  h.api(`CONSUMER.CREATE.S.${name}`, {
    stream_name: "S",
    config: { durable_name: name, ack_policy: "explicit" },
  });
const create = (h: Harness, name = "S") => h.api(`STREAM.CREATE.${name}`, { name });

/** `S` has a saved index and a consumer. `Z` is recovered after it. */
function filled(config = {}): Harness {
  const h = new Harness({ segmentBytes: 4096 });
  h.addStream(config);
  h.addStream({ name: "Z", subjects: ["z"] });
  addConsumer(h);
  for (let i = 0; i < COUNT; i++) h.publish("s.a", "x".repeat(400));
  h.publish("z");
  h.restart();
  h.advance(5000);
  ok(h.disk.size(`${FOLDER}/index`) > 0);
  return h;
}

const filesOf = ({ disk }: Harness) =>
  new Map(
    disk
      .paths()
      .filter((path) => path.startsWith(FOLDER))
      .map((path) => [path, readFile(disk, path)]),
  );

/** Fails every operation on the matching paths, as a lost inode does. */
function loseInode(
  t: TestContext,
  { disk }: Harness,
  isLost: (path: string) => boolean,
  code = "io",
) {
  const error = new StorageError(code as "io", "structure needs cleaning");
  for (const name of [
    "list",
    "size",
    "read",
    "truncate",
    "write",
    "sync",
    "remove",
    "rename",
  ] as const) {
    const real = disk[name].bind(disk);
    t.mock.method(disk, name, (...args: unknown[]) => {
      if (!args.some((one) => typeof one === "string" && isLost(one)))
        return Reflect.apply(real, disk, args);
      const done = args.find((one) => typeof one === "function");
      if (done === undefined) throw error;
      return done(error);
    });
  }
}

const BUGS: Record<string, (t: TestContext) => unknown> = {
  "restoring the checkpoint": (t) =>
    t.mock.method(SubjectTable.prototype, "restore", bug, { times: 1 }),
  "starting the stream": (t) => t.mock.method(Stream.prototype, "start", bug, { times: 1 }),
  "positioning a consumer": (t) =>
    t.mock.method(ConsumerCursor.prototype, "seek", bug, { times: 1 }),
};

for (const [place, inject] of Object.entries(BUGS))
  test(`after an exception in ${place}, the stream opens from its messages and gets a new index`, (t) => {
    const h = filled({ max_bytes: 1e6 });
    const before = [h.state(), h.api("INFO").storage, h.api("INFO").reserved_storage];
    const tables = [...filesOf(h).keys()].filter((path) => path.endsWith(".idx"));
    inject(t);
    h.restart();
    h.advance(5000);
    deepEqual([h.state(), h.api("INFO").storage, h.api("INFO").reserved_storage], before);
    equal(h.api("CONSUMER.INFO.S.C").num_pending, COUNT);
    equal(h.state("Z").messages, 1);
    ok(tables.every((path) => h.disk.size(path) < 0));
    equal(h.publish("s.a").seq, COUNT + 1);
    h.restart();
    ok(h.disk.size(`${FOLDER}/index`) > 0);
    equal(h.seqs().length, COUNT + 1);
  });

test("after a second exception only that stream is offline, and a create deletes nothing", (t) => {
  const h = filled({ retention: "interest" });
  const files = filesOf(h);
  t.mock.method(Stream.prototype, "start", bug, { times: 1 });
  t.mock.method(SubjectTable.prototype, "releaseUnused").mock.mockImplementationOnce(bug, 2);
  h.restart();
  h.advance(5000);
  deepEqual([create(h).error.err_code, h.api("STREAM.INFO.S").error.err_code], [OFFLINE, OFFLINE]);
  equal(h.publish("z").seq, 2);
  equal(h.api("INFO").storage, h.state("Z").bytes);
  for (const [path, bytes] of files) deepEqual(readFile(h.disk, path), bytes, path);
  h.restart();
  equal(h.api("CONSUMER.INFO.S.C").num_pending, COUNT);
});

test("a consumer that fails twice is offline alone, and its interest stream keeps the messages", (t) => {
  const h = filled({ retention: "interest" });
  t.mock.method(ConsumerCursor.prototype, "seek", bug, { times: 2 });
  h.restart();
  equal(addConsumer(h).error.err_code, CONSUMER_OFFLINE);
  equal(h.publish("s.a").seq, COUNT + 1);
  h.restart();
  equal(h.api("CONSUMER.INFO.S.C").num_pending, COUNT + 1);
});

test("a second attempt waits for the writes of the first", (t) => {
  const h = filled();
  h.disk.writeDelay = 20;
  const failWhileWriting = function (this: Stream): never {
    this.store.setNote("key", "value");
    this.store.flush();
    return bug();
  };
  t.mock.method(Stream.prototype, "start", failWhileWriting, { times: 1 });
  h.restart();
  ok(h.js.accounts.get("A")?.offline.has("S"));
  h.advance(100);
  equal(h.publish("s.a").seq, COUNT + 1);
  h.restart();
  deepEqual([h.seqs().length, h.state().lost], [COUNT + 1, undefined]);
});

for (const file of ["/index", ".idx", "/mark"])
  test(`a stream works while the inode of its ${file.slice(1)} file is lost`, (t) => {
    const h = filled();
    const lost = [...filesOf(h).keys()].find((path) => path.endsWith(file));
    loseInode(t, h, (path) => path === lost);
    for (let round = 1; round <= 3; round++) {
      h.restart();
      for (let i = 0; i < COUNT; i++) h.publish("s.a", "x".repeat(400));
      h.advance(30_000);
      equal(h.seqs().length, (round + 1) * COUNT);
    }
    const count = (end: string) => [...h.disk.paths()].filter((path) => path.endsWith(end)).length;
    ok(count(".idx") <= count(".log"), "the other unused tables are deleted");
    t.mock.restoreAll();
    h.restart();
    deepEqual([h.seqs().length, h.state().lost], [4 * COUNT, undefined]);
  });

const OFFLINE_CAUSES: Record<
  string,
  Parameters<typeof loseInode> extends [unknown, unknown, ...infer Rest] ? Rest : never
> = {
  "a lack of descriptors": [(path) => path.endsWith("/index"), "busy"],
  "the lost inode of a segment": [
    (path) => path.startsWith(`${FOLDER}/0000000002`) && path.endsWith(".log"),
  ],
  "consumers that cannot be listed": [(path) => path === `${FOLDER}/consumers`],
};

for (const [cause, fault] of Object.entries(OFFLINE_CAUSES))
  test(`${cause} puts an interest stream offline, and changes none of its files`, (t) => {
    const h = filled({ retention: "interest" });
    const files = filesOf(h);
    loseInode(t, h, ...fault);
    const scan = t.mock.method(MessageIndex.prototype, "link");
    h.restart();
    h.advance(5000);
    equal(create(h).error.err_code, OFFLINE);
    equal(scan.mock.callCount(), 1, "only the message of Z is indexed");
    t.mock.restoreAll();
    deepEqual(filesOf(h), files);
  });

test("a consumer that only the log of changes has survives a run in which its stream is offline", (t) => {
  const h = filled();
  addConsumer(h, "D");
  h.disk.remove(`${FOLDER}/consumers/${folderName("D")}`, ignore);
  const start = t.mock.method(Stream.prototype, "start", bug);
  h.restart({ kill: true });
  h.advance(30_000);
  equal(h.api("CONSUMER.INFO.S.D").error.err_code, OFFLINE);
  start.mock.restore();
  h.restart();
  equal(h.api("CONSUMER.INFO.S.D").num_pending, COUNT);
});

test("no stream of an account whose folder cannot be listed is 'not found'", (t) => {
  const h = filled();
  loseInode(t, h, (path) => path === ACCOUNT);
  h.restart();
  for (const subject of ["STREAM.INFO.S", "STREAM.DELETE.S", "STREAM.NAMES", "STREAM.LIST"])
    equal(h.api(subject).error.err_code, OFFLINE, subject);
  equal(create(h).error.err_code, OFFLINE);
  equal(h.api("STREAM.NAMES", { subject: "s.a" }).error.err_code, 10008, "a spool asks again");
  deepEqual(h.js.storage.accounts(), ["A"]);
});

test("a lookup by subject names an offline stream that may store it", (t) => {
  const h = filled();
  const names = (subject: string) => h.api("STREAM.NAMES", { subject }).streams;
  for (const lost of [`${FOLDER}/consumers`, `${FOLDER}/0000`]) {
    loseInode(t, h, (path) => path.startsWith(lost));
    h.restart();
    t.mock.restoreAll();
    equal(h.api("STREAM.INFO.S").error.err_code, OFFLINE);
    deepEqual(["s.a", "z", "other", ">"].map(names), [["S"], ["Z"], null, ["S", "Z"]]);
  }
  loseInode(t, h, (path) => path.startsWith(FOLDER));
  h.restart();
  deepEqual(["s.a", "z", "other", ">"].map(names), [["S"], ["Z"], ["S"], ["Z"]]);
});

test("a lookup by subject names only the stream that has replaced an offline one", (t) => {
  const h = filled();
  const { subjects } = h.api("STREAM.INFO.S").config;
  loseInode(t, h, (path) => path.startsWith(`${FOLDER}/consumers`));
  h.restart();
  equal(h.api("STREAM.CREATE.NEW", { name: "NEW", subjects }).did_create, true);
  const names = (subject?: string) => h.api("STREAM.NAMES", { subject }).streams;
  deepEqual(["s.a", ">", undefined].map(names), [["NEW"], ["NEW", "Z"], ["NEW", "S", "Z"]]);
});

test("an unreadable stream is offline under a name that its folder holds only in part", (t) => {
  const name = "N".repeat(100);
  const h = new Harness();
  create(h, name);
  loseInode(t, h, (path) => path.endsWith(".log"));
  h.restart();
  equal(create(h, name).error.err_code, OFFLINE);
  t.mock.restoreAll();
  equal(h.api(`STREAM.DELETE.${name}`).success, true);
  equal(create(h, name).did_create, true);
});

for (const path of [FOLDER, `${FOLDER}/consumers`, ACCOUNT, "frond.store/streams"])
  test(`a file in the place of ${path.slice(path.lastIndexOf("/") + 1)} is not taken for an empty folder`, () => {
    const h = filled();
    h.clock.wait((done) => h.js.stop(done));
    h.disk.remove(path, ignore);
    h.disk.write(path, 0, Uint8Array.of(1), ignore);
    h.restart({ kill: true });
    h.advance(5000);
    deepEqual([create(h).error.err_code, h.disk.size(path)], [OFFLINE, 1]);
  });

test("a folder in the place of a segment is not taken for an empty segment", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "frond-segment-"));
  mkdirSync(join(root, FOLDER, "0000000001-00000000.log"), { recursive: true });
  const disk = await openNodeDisk(root);
  t.after(() => [disk.close(), rmSync(root, { recursive: true })]);
  const [found] = new StreamCatalog({ host: new VirtualHost(), disk }).recover("A");
  match(found?.store === null ? found.reason : "", /\.log is not a file/);
});

for (const [kind, path, subject] of [
  ["stream", FOLDER, "STREAM.DELETE.S"],
  ["consumer", `${FOLDER}/consumers/${folderName("C")}`, "CONSUMER.DELETE.S.C"],
] as const)
  test(`the deletion of a ${kind} whose folder has lost its inode fails with the cause`, (t) => {
    const h = filled();
    loseInode(t, h, (one) => one === path);
    h.restart();
    const { error } = h.api(subject);
    match(error.description, /cannot be deleted: structure needs cleaning/);
    t.mock.restoreAll();
    h.restart();
    equal(h.api("CONSUMER.INFO.S.C").num_pending, COUNT);
  });

test("a link to a volume that is not mounted is not deleted", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "frond-link-"));
  mkdirSync(join(root, ACCOUNT), { recursive: true });
  symlinkSync(join(root, "volume"), join(root, FOLDER), "junction");
  const disk = await openNodeDisk(root);
  t.after(() => [disk.close(), rmSync(root, { recursive: true })]);
  const catalog = new StreamCatalog({ host: new VirtualHost(), disk });
  equal(catalog.recover("A")[0]?.store, null);
  throws(() => catalog.create("A", "S", "file", "{}"), /is not a folder/);
  deepEqual(readdirSync(join(root, ACCOUNT)), [folderName("S")]);
});

test("a create refuses the files of a stream or consumer that recovery has not seen", (t) => {
  const h = filled();
  const list = h.disk.list.bind(h.disk);
  const hide = (name: string) =>
    t.mock.method(h.disk, "list", (path: string) =>
      list(path).filter((one) => one !== folderName(name)),
    );
  const files = filesOf(h);
  hide("S");
  h.restart();
  for (const storage of ["file", "memory"])
    match(
      h.api("STREAM.CREATE.S", { name: "S", storage }).error.description,
      /error creating store/,
    );
  hide("C");
  h.restart();
  match(addConsumer(h).error.description, /error creating store/);
  h.advance(5000);
  deepEqual(filesOf(h), files);
  throws(() => h.js.storage.create("A", "S", "file", "{}"), /already stored/);
});

test("a create replaces what a failed deletion has left", () => {
  const h = filled();
  h.disk.isReadOnly = true;
  h.api("CONSUMER.DELETE.S.C");
  h.disk.isReadOnly = false;
  equal(addConsumer(h).num_pending, COUNT);
  h.disk.isReadOnly = true;
  h.api("STREAM.DELETE.S");
  h.disk.isReadOnly = false;
  ok(filesOf(h).size > 0);
  equal(create(h).state.messages, 0);
  h.restart();
  deepEqual([h.state().messages, h.state().consumer_count], [0, 0]);
});

for (const how of ["is running", "was killed", "was killed, and could not be removed"])
  test(`a create replaces a restore that ${how}`, () => {
    const h = new Harness();
    h.js.storage.createDraft("A", "S", "file", "{}").skipTo(7);
    h.advance(10);
    h.disk.isReadOnly = how.endsWith("removed");
    if (how !== "is running") h.restart({ kill: true });
    h.disk.isReadOnly = false;
    equal(create(h).state.last_seq, 0);
    h.restart();
    equal(h.state().last_seq, 0);
  });

/** A stopped server, in whose stream `S` each file but the spared ones is full of one byte. */
function overwritten(byte: number, spared = /^$/): Harness {
  const h = filled();
  h.clock.wait((done) => h.js.stop(done));
  for (const [path, bytes] of filesOf(h))
    if (!spared.test(path)) h.disk.write(path, 0, bytes?.fill(byte) as Uint8Array, ignore);
  return h;
}

test("a stream whose files hold only zeros is reported, and can be created again", () => {
  const h = overwritten(0);
  h.restart({ kill: true });
  equal(h.clock.lines.filter((line) => /^error.*only zeros/.test(line)).length, 1);
  equal(h.api("STREAM.NAMES", { subject: "plain" }).total, 0);
  h.addStream();
  equal(h.publish("s.a").seq, 1);
  h.restart();
  deepEqual([h.state().messages, h.state("Z").messages], [1, 1]);
});

test("a stream whose other files hold only zeros keeps the messages of one segment", () => {
  const h = overwritten(0, /S-\w+\/0+2-/);
  h.restart({ kill: true });
  ok(h.state().messages > 0);
});

test("a power cut during a create never leaves the stream offline", () => {
  const h = new Harness();
  const outcomes = new Set<unknown>();
  Object.assign(h.disk, { writeDelay: 5, syncDelay: 30 });
  for (let cut = 0; cut < 400; cut++) {
    // Each start repeats the random numbers.
    for (let skipped = 0; skipped < 7 * cut; skipped++) h.clock.random();
    h.send("$JS.API.STREAM.CREATE.S", JSON.stringify({ name: "S" }), "", "reply");
    h.advance(h.clock.random() * 80);
    h.disk.powerOff();
    h.restart({ kill: true });
    outcomes.add(h.api("STREAM.INFO.S").error?.description ?? "created");
    h.send("$JS.API.STREAM.DELETE.S", "", "", "reply");
    h.advance(200);
  }
  deepEqual(outcomes, new Set(["created", "stream not found"]));
});

test("an empty stream without a mark is offline if the sector with its name is unreadable", () => {
  const h = new Harness();
  h.addStream({ description: "x".repeat(4096) });
  h.clock.wait((done) => h.js.stop(done));
  for (const path of filesOf(h).keys()) {
    if (path.endsWith(".log")) h.disk.breakSector(path, 0);
    else h.disk.remove(path, ignore);
  }
  h.restart({ kill: true });
  equal(h.api("STREAM.INFO.S").error?.err_code, OFFLINE);
});

const NOT_ONLY_ZEROS: Record<string, (t: TestContext) => Harness> = {
  "hold only the byte 165": () => overwritten(0xa5),
  "hold only zeros, except for those of a consumer": () => overwritten(0, /consumers/),
  "hold only zeros, except for one that cannot be opened": (t) => {
    const h = overwritten(0);
    const real = h.disk.read.bind(h.disk);
    t.mock.method(h.disk, "read", (path: string, at: number, into: Uint8Array) => {
      if (path.startsWith(`${FOLDER}/consumers/`)) throw new StorageError("io", "damaged");
      return real(path, at, into);
    });
    return h;
  },
  "hold only zeros, except for an unreadable sector": () => {
    const h = overwritten(0);
    h.disk.breakSector(h.disk.paths().find((path) => /S-\w+\/0+2-/.test(path)) ?? "", 0);
    return h;
  },
  "hold only zeros, except for messages": () => {
    const second = /S-\w+\/0+2-/;
    const h = overwritten(0, second);
    const [path = ""] = h.disk.paths().filter((one) => second.test(one));
    // The segment's copy of the configuration precedes its messages.
    const start = Buffer.from(readFile(h.disk, path) ?? []).indexOf("xxxx");
    h.disk.write(path, 0, new Uint8Array(start), ignore);
    return h;
  },
};

for (const [state, prepare] of Object.entries(NOT_ONLY_ZEROS))
  test(`a stream whose files ${state} is offline at each start`, (t) => {
    const h = prepare(t);
    for (let start = 0; start < 2; start++) {
      h.restart({ kill: true });
      h.advance(5000);
      equal(create(h).error.err_code, OFFLINE);
    }
    equal(h.api("STREAM.DELETE.S").success, true);
    equal(create(h).did_create, true);
  });
