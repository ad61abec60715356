/** The log on a disk that is slow, full, read-only or partly unreadable. */
import { deepEqual, equal, match, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import {
  type Completion,
  type LogOptions,
  openDataKey,
  RecordView,
  StorageError,
} from "../../../src/storage/index.ts";
import { nodeEncryption } from "../../../src/storage/node/index.ts";
import { FIRST_SEED } from "../../support/seeds.ts";
import { type Fixture, numbered, setUp } from "./log-fixture.ts";
import { Random } from "./virtual-host.ts";

const RECORDS = numbered(200, 100);
/** The records that can touch one sector. */
const PER_SECTOR = Math.ceil(4096 / 120) + 1;

/** An idle log with a vital note. */
function filled(options: Partial<LogOptions> = {}, records = RECORDS) {
  const it = setUp({ vitalNotes: ["config"], ...options });
  it.log.setNote("config", "value");
  it.log.flush();
  it.append(...records);
  it.host.run(5000);
  return it;
}

function fillDisk(it: Fixture): void {
  it.disk.capacity = it.disk.usedBytes;
  it.append("refused");
  it.host.run();
  equal(it.log.failure?.code, "full");
}

/** Reads records as a consumer does. Returns the list that their sequences are added to. */
function startReader({ log }: Fixture, from = 0): number[] {
  const seqs: number[] = [];
  const view = new RecordView();
  const wake = (): void => {
    for (let seq; (seq = log.index.next((seqs.at(-1) ?? from) + 1)) !== 0;) {
      if (log.read(seq, view, wake)) seqs.push(seq);
      else if (log.index.seek(seq)) return;
    }
  };
  wake();
  return seqs;
}

for (const when of ["at the start", "by a blocking read", "in the background"]) {
  test(`any unreadable sector that is found ${when} loses only its own records`, () => {
    for (let position = 0; position < 24_000; position += 4096) {
      const it = filled();
      it.disk.breakSector(it.segments()[0] ?? "", position);
      if (when === "at the start") it.crash();
      const read = when === "in the background" ? startReader(it) : it.texts();
      it.host.run(100);
      const { count, seqs } = it.log.lost;
      ok(count > 0 && count <= PER_SECTOR, `${count} lost at ${position}`);
      equal(read.length + count, RECORDS.length);
      match(it.host.lines.join(), /lost sequence.* has an unreadable sector/);
      deepEqual(it.append("new"), [201]);
      it.log.flush();
      it.crash();
      deepEqual(it.texts(), [...RECORDS.filter((_, i) => !seqs.includes(i + 1)), "new"]);
      equal(it.log.getNote("config"), "value");
    }
  });
}

test("a changed vital note does not go back if its sector is unreadable", () => {
  const it = filled();
  it.log.setNote("config", "newer");
  it.host.wait((done) => it.log.sync(done));
  const [path = ""] = it.segments();
  it.crash(() => it.disk.breakSector(path, it.disk.size(path) - 1));
  equal(it.log.getNote("config"), "newer");
});

test("a queue does not count the records in a bad sector that it had already removed", () => {
  const it = filled({ isQueue: true });
  it.log.removeBelow(150);
  it.log.flush();
  it.crash(() => it.disk.breakSector(it.segments()[0] ?? "", 5000));
  deepEqual([it.log.lost.count, it.texts()], [0, RECORDS.slice(149)]);
});

test("a read that fails once loses nothing", (t) => {
  const it = filled();
  t.mock.method(it.disk, "read").mock.mockImplementationOnce(() => {
    throw new StorageError("unreadable", "input/output error");
  });
  deepEqual(it.texts(), RECORDS);
});

test("a device that fails all reads for a while loses nothing and logs once", () => {
  const it = filled();
  it.disk.failsReads = true;
  const read = startReader(it);
  it.host.run(60_000);
  deepEqual([read, it.texts(), it.host.lines.length], [[], [], 1]);
  it.disk.failsReads = false;
  it.host.run(2000);
  deepEqual([read.length, it.log.lost.count], [200, 0]);
  throws(() => it.crash(() => (it.disk.failsReads = true)), { code: "unreadable" });
  it.crash(() => (it.disk.failsReads = false));
  deepEqual(it.texts(), RECORDS);
});

for (const compression of [false, true]) {
  test(`readers and compaction of a ${compression ? "compressed" : "plain"} log never wait for a slow disk`, () => {
    const it = filled({ segmentBytes: 10_000, compression }, numbered(3000, 100));
    it.disk.readDelay = 50;
    const before = it.disk.usedBytes;
    for (let seq = 1; seq <= 3000; seq++) if (seq % 10 !== 0) it.log.remove(seq);
    const readers = Array.from({ length: 30 }, (_, i) => startReader(it, 100 * i));
    it.host.run(60_000);
    for (const [i, seqs] of readers.entries()) equal(seqs.length, 300 - 10 * i);
    deepEqual([it.disk.counts.blockingReads, it.log.lost.count], [0, 0]);
    ok(it.disk.usedBytes < before / 2);
  });
}

test("compaction counts the records of an unreadable sector and keeps the others", () => {
  const it = filled({ segmentBytes: 20_000 });
  it.disk.breakSector(it.segments()[0] ?? "", 5000);
  for (let seq = 1; seq <= 200; seq++) if (seq % 10 !== 0) it.log.remove(seq);
  it.host.run(5000);
  deepEqual([it.log.lost.seqs, it.texts().length], [[40, 50, 60], 17]);
});

for (const isQueue of [false, true]) {
  for (const how of ["at once", "one by one"]) {
    test(`emptying a ${isQueue ? "queue" : "log"} of one segment ${how} frees a full disk, with a crash at any step`, () => {
      for (let steps = 0; steps < 40; steps++) {
        const it = filled({ isQueue });
        it.log.setNote("position", "7");
        fillDisk(it);
        if (how === "at once") it.log.removeBelow(Infinity);
        else for (let seq = 1; seq <= 201; seq++) it.log.remove(seq);
        equal(
          it.host.wait((done) => it.log.whenRemoved(done)),
          null,
        );
        it.host.run(5000, steps);
        it.crash(() => it.disk.powerOff());
        it.host.run(5000);
        const { log } = it;
        deepEqual([it.texts(), log.lastSeq, log.failure, log.lost.count], [[], 201, null, 0]);
        deepEqual([log.getNote("config"), log.getNote("position")], ["value", "7"]);
        ok(it.disk.usedBytes < 5000, `${it.disk.usedBytes} bytes after ${steps} steps`);
      }
    });
  }
}

test("a log of a few megabytes frees a full disk when its older half is removed", () => {
  const it = filled({}, numbered(400, 10_000));
  fillDisk(it);
  it.log.removeBelow(200);
  it.host.run(5000);
  deepEqual([it.log.failure, it.log.index.count], [null, 202]);
});

test("removals that free nothing on a full disk survive restarts", () => {
  const it = filled();
  fillDisk(it);
  for (const seq of [5, 100]) {
    it.log.remove(seq);
    it.host.wait((done) => it.log.close(done));
    it.crash();
  }
  deepEqual(it.texts(), RECORDS.toSpliced(99, 1).toSpliced(4, 1));
});

test("removals that a full disk cannot record are reported as failed", () => {
  const it = filled({}, numbered(6000));
  fillDisk(it);
  for (let seq = 1; seq < 6000; seq += 3) it.log.remove(seq);
  equal(it.host.wait<StorageError | null>((done) => it.log.whenRemoved(done))?.code, "full");
});

test("on a full disk, a record stays until the one that replaces it is written", () => {
  const it = filled({ segmentBytes: 100 }, ["old".padEnd(200)]);
  it.disk.capacity = it.disk.usedBytes;
  it.log.removeBelow(it.append("new")[0] ?? 0);
  it.host.run(5000);
  it.crash();
  deepEqual(it.texts(), ["old".padEnd(200)]);
});

for (const fault of ["isReadOnly", "failsSyncs"] as const) {
  test(`a queue stays small while its disk ${fault}, and is durable again afterwards`, () => {
    const it = filled({ isQueue: true, segmentBytes: 10_000, syncInterval: 100 });
    it.disk[fault] = true;
    for (let round = 0; round < 50; round++) {
      it.append(...RECORDS);
      it.host.run(300);
      // The first record stays, as a message that the hub refuses does.
      for (let seq; (seq = it.log.index.next(2)) !== 0;) it.log.remove(seq);
      ok(it.log.failure !== null && it.log.pendingBytes < 50_000, `${it.log.pendingBytes} bytes`);
    }
    it.append("last");
    it.disk[fault] = false;
    it.host.run(10_000);
    equal(it.log.failure, null);
    it.crash(() => it.disk.powerOff());
    deepEqual([it.texts(), it.log.lost.count], [[RECORDS[0], "last"], 0]);
  });
}

for (const [fault, deletions] of Object.entries({ "is read-only": 1, "fails each stat too": 64 })) {
  test(`a queue whose disk ${fault} does not collect the names of unwritten files`, (t) => {
    const it = filled({ isQueue: true });
    it.disk.isReadOnly = true;
    if (deletions > 1)
      t.mock.method(it.disk, "size", () => {
        throw new StorageError("io", "input/output error");
      });
    for (let round = 0; round < 200; round++) {
      it.append("delivered from memory");
      it.log.removeBelow(Infinity);
      it.host.run(2000);
    }
    t.mock.reset();
    const { mock } = t.mock.method(it.disk, "remove");
    it.disk.isReadOnly = false;
    it.host.run(10_000);
    deepEqual([mock.callCount(), it.segments().length, it.log.failure], [deletions, 1, null]);
  });
}

test("a log with a torn tail opens on a read-only disk, and writes once that is possible", () => {
  const it = filled();
  const [path = ""] = it.segments();
  it.disk.truncate(path, it.disk.size(path) - 5);
  it.crash(() => (it.disk.isReadOnly = true));
  deepEqual([it.texts(), it.append("new")], [RECORDS.slice(0, -1), [201]]);
  it.host.run(1000);
  it.disk.isReadOnly = false;
  it.host.run(1000);
  it.crash();
  deepEqual(it.texts(), [...RECORDS.slice(0, -1), "new"]);
});

test("an fsync that found no file descriptor is repeated", (t) => {
  const it = filled({ syncInterval: "always" });
  t.mock.method(it.disk, "sync").mock.mockImplementationOnce((_path, done) => {
    done(new StorageError("busy", "too many open files"));
  });
  it.append("one");
  it.host.run(1000);
  deepEqual([it.log.failure, it.log.syncedSeq], [null, 201]);
});

test("records that are replaced at random never fill a disk of twice their size", () => {
  const it = filled({ segmentBytes: 15_000 }, numbered(1000, 100));
  const seqs = Array.from({ length: 1000 }, (_, i) => i + 1);
  const random = new Random(FIRST_SEED);
  it.disk.capacity = 2 * it.disk.usedBytes;
  it.disk.syncDelay = 20;
  for (let i = 0; i < 10_000; i++) {
    const [replaced = 0] = seqs.splice(random.below(1000), 1, ...it.append("".padEnd(100)));
    it.log.remove(replaced);
    if (i % 10 === 0) it.host.run(1);
    if (it.log.isMakingRoom) it.host.wait((done) => it.log.whenRoom(done));
    equal(it.log.failure, null);
  }
});

test("a full disk that cannot even overwrite the mark keeps the last segment", (t) => {
  const it = filled({ segmentBytes: 10_000 });
  t.mock.method(
    it.disk,
    "write",
    (_path: string, _at: number, _bytes: Uint8Array, done: Completion) => {
      done(new StorageError("full", "no space left on device"));
    },
  );
  it.log.removeBelow(Infinity);
  equal(it.host.wait<StorageError | null>((done) => it.log.whenRemoved(done))?.code, "full");
  equal(it.segments().length, 1);
  it.crash();
  deepEqual([it.log.lastSeq, it.log.getNote("config")], [200, "value"]);
});

for (const closes of [false, true]) {
  test(`a queue that is emptied${closes ? " and closed" : ""} stays empty if even the mark cannot be written`, (t) => {
    const it = filled({ isQueue: true, segmentBytes: 10_000 });
    t.mock.method(
      it.disk,
      "write",
      (_path: string, _at: number, _bytes: Uint8Array, done: Completion) =>
        done(new StorageError("full", "no space left on device")),
    );
    it.log.removeBelow(Infinity);
    if (closes) it.host.wait((done) => it.log.close(done));
    else it.host.run(5000);
    it.crash();
    deepEqual([it.texts(), it.log.lost.count], [[], 0]);
  });
}

test("a sync after a full disk includes the removals of a queue's files that await deletion", (t) => {
  const it = filled({ isQueue: true, segmentBytes: 10_000 });
  const write = it.disk.write.bind(it.disk);
  let refused = /./;
  t.mock.method(it.disk, "write", (...call: Parameters<typeof write>) =>
    refused.test(call[0]) ? call[3](new StorageError("full", "no space left")) : write(...call),
  );
  t.mock.method(it.disk, "remove", (_path: string, done: Completion) =>
    done(new StorageError("full", "no space left")),
  );
  for (let round = 0; round < 3; round++) {
    it.append("refused");
    it.host.run(5000);
    it.log.removeBelow(Infinity);
    it.host.run(5000);
  }
  refused = /mark$/;
  it.append("next");
  it.host.run(10_000);
  equal(
    it.host.wait((done) => it.log.sync(done)),
    null,
  );
  it.crash(() => t.mock.reset());
  deepEqual([it.texts(), it.log.lost.count], [["next"], 0]);
});

test("a segment can be dropped while a slow write to it is in flight", () => {
  const it = filled({ isQueue: true });
  fillDisk(it);
  it.disk.writeDelay = 60_000;
  it.log.removeBelow(Infinity);
  it.host.run(600_000);
  deepEqual([it.log.failure, it.log.pendingBytes, it.segments().length], [null, 0, 1]);
});

test("the records of a file that is truncated while the log is open are counted as lost", () => {
  for (const readDelay of [0, 5]) {
    const it = filled();
    it.disk.readDelay = readDelay;
    it.disk.truncate(...(it.find("<record 151>") ?? ["", 0]));
    const read = startReader(it);
    it.host.run(500);
    deepEqual([read.length, it.log.lost.count], [150, 50]);
  }
});

test("the data key opens if one of its files is unreadable, or has no room", () => {
  for (const fault of ["key", "key-copy", "full"]) {
    const { disk, host } = setUp();
    const open = () => host.finish(openDataKey(disk, "key", nodeEncryption({ key: "secret" })));
    const sealed = open()?.seal("test", Buffer.from("text")) ?? Buffer.alloc(0);
    if (fault === "full") disk.remove("key-copy", () => (disk.capacity = disk.usedBytes));
    else disk.breakSector(fault, 0);
    equal(Buffer.from(open()?.open("test", sealed) ?? []).toString(), "text");
  }
});

test("a log whose only file is an unreadable mark does not open as a new one", () => {
  const it = filled();
  fillDisk(it);
  it.disk.maxFiles = 1;
  it.log.removeBelow(Infinity);
  it.host.run(5000);
  deepEqual(it.disk.paths(), ["log/mark"]);
  throws(() => it.crash(() => (it.disk.failsReads = true)), /mark is unreadable/);
  it.crash(() => (it.disk.failsReads = false));
  deepEqual([it.log.getNote("config"), it.log.lastSeq], ["value", 201]);
});

test("a record whose replacement is damaged survives a crash at any step of a merge", () => {
  for (let steps = 0; steps < 40; steps++) {
    const it = setUp({ segmentBytes: 1000 });
    it.append("old", "a".repeat(1000), "new");
    it.log.remove(1);
    it.log.flush();
    it.append("kept", "b".repeat(1000), "last");
    it.log.flush();
    it.crash(() => it.disk.flipBit(...(it.find("new") ?? ["", 0]), 0));
    for (const seq of [2, 5]) it.log.remove(seq);
    it.log.flush();
    it.host.run(5000, steps);
    it.crash();
    deepEqual(it.texts(), ["old", "kept", "last"], `after ${steps} steps`);
  }
});

test("an unreadable end is counted as lost if only an empty segment follows it", () => {
  const it = filled();
  const seqs = it.append("newer than the mark");
  it.log.flush();
  const [path = ""] = it.segments();
  it.crash(() => {
    it.disk.breakSector(path, it.disk.size(path) - 1);
    it.disk.write(path.replace("1-", "2-"), 0, new Uint8Array(0), () => {});
  });
  deepEqual(
    [it.segments().length, it.log.lost.seqs.filter((seq) => seq > 200).slice(0, 1)],
    [2, seqs],
  );
});
