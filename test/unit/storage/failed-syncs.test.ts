/** A failed sync drops pages that stay readable. No later sync may vouch for them. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { FailedSync, type LogOptions, StorageError } from "../../../src/storage/index.ts";
import { type Fixture, numbered, setUp } from "./log-fixture.ts";

const RECORDS = numbered(30, 700);

const sync = (it: Fixture) => it.host.wait<StorageError | null>((done) => it.log.sync(done));

/** Ten records are synced, and the sync of ten more has failed. The disk still fails. */
function afterFailure(options: Partial<LogOptions>): Fixture {
  const it = setUp(options);
  it.append(...RECORDS.slice(0, 10));
  equal(sync(it), null);
  it.disk.failsSyncs = true;
  it.append(...RECORDS.slice(10, 20));
  ok(sync(it) instanceof FailedSync);
  return it;
}

function textsAfterPowerCut(it: Fixture): string[] {
  it.crash(() => it.disk.powerOff());
  return it.texts();
}

/** The segments about which the next start asks the device. */
function checkedAtStart(it: Fixture): string[] {
  const checked: string[] = [];
  it.disk.hasDroppedWrites = (path) => checked.push(path) < 0;
  it.crash();
  return checked;
}

for (const isQueue of [false, true]) {
  for (const segmentBytes of [2000, 1_000_000]) {
    const name = `${isQueue ? "queue" : "log"} with segments of ${segmentBytes} bytes`;

    test(`after a failed sync and a kill, the next sync of a ${name} stores all`, () => {
      const it = afterFailure({ isQueue, segmentBytes });
      it.crash(() => (it.disk.failsSyncs = false));
      it.append(...RECORDS.slice(20));
      equal(sync(it), null);
      deepEqual(textsAfterPowerCut(it), RECORDS);
    });

    test(`a ${name} that starts on a failing disk syncs once the disk works`, () => {
      const it = afterFailure({ isQueue, segmentBytes });
      it.crash();
      ok(sync(it) instanceof FailedSync);
      it.host.run(20_000);
      equal(it.log.syncedSeq, 0);
      it.disk.failsSyncs = false;
      it.host.run(10_000);
      deepEqual([it.log.failure, it.log.syncedSeq], [null, 20]);
      deepEqual(textsAfterPowerCut(it), RECORDS.slice(0, 20));
    });
  }
}

test("a queue's records survive a power cut as soon as they count as synced", () => {
  const it = afterFailure({ isQueue: true });
  it.disk.failsSyncs = false;
  it.disk.writeDelay = 20;
  for (const text of RECORDS.slice(20)) {
    it.append(text);
    it.host.run(60);
  }
  for (let left = 10_000; left > 0 && it.log.syncedSeq <= 10; left--) it.host.run(1);
  const { syncedSeq } = it.log;
  ok(syncedSeq >= 20);
  deepEqual(textsAfterPowerCut(it).slice(0, syncedSeq), RECORDS.slice(0, syncedSeq));
});

test("a queue reports the records whose dropped pages were evicted before the copy", () => {
  const it = afterFailure({ isQueue: true });
  it.disk.evictDropped();
  it.disk.failsSyncs = false;
  it.host.run(5000);
  deepEqual([it.log.failure, it.log.droppedSeq, it.log.lost.count], [null, 20, 10]);
  it.append("next");
  equal(sync(it), null);
  deepEqual(textsAfterPowerCut(it), [...RECORDS.slice(0, 10), "next"]);
});

test("a log whose dropped pages are evicted after its start confirms nothing", () => {
  const it = afterFailure({});
  it.crash(() => (it.disk.failsSyncs = false));
  it.disk.evictDropped();
  ok(sync(it) instanceof FailedSync);
  deepEqual(textsAfterPowerCut(it), RECORDS.slice(0, 10));
});

test("a sync that fails while a full disk takes removals is not forgotten", () => {
  const it = setUp();
  it.host.run(2000);
  it.append(...RECORDS);
  it.host.run(10);
  Object.assign(it.disk, { capacity: it.disk.usedBytes, failsSyncs: true });
  it.log.removeBelow(5);
  it.host.run(5000);
  Object.assign(it.disk, { capacity: Infinity, failsSyncs: false });
  it.host.run(5000);
  ok(sync(it) instanceof FailedSync);
});

test("a start after a kill copies nothing, and checks only the segments that may be unsynced", () => {
  const it = setUp({ segmentBytes: 5000 });
  it.append(...RECORDS);
  sync(it);
  it.host.run(3000);
  const { writes } = it.disk.counts;
  deepEqual(checkedAtStart(it), it.segments().sort().slice(-1));
  sync(it);
  equal(it.disk.counts.writes, writes);
});

test("a start after a clean stop checks nothing, until the log changes", () => {
  const it = setUp({ segmentBytes: 5000 });
  it.append(...RECORDS);
  it.host.wait((done) => it.log.close(done));
  deepEqual(checkedAtStart(it), []);
  it.append("more");
  it.host.run(10);
  deepEqual(checkedAtStart(it), it.segments().sort().slice(-1));
});

test("a sync that fails for lack of space confirms no removal, and frees no replaced record", (t) => {
  const it = setUp({ segmentBytes: 100, commitsBySync: true });
  it.append("old".padEnd(200));
  equal(sync(it), null);
  const works = it.disk.sync.bind(it.disk);
  t.mock.method(it.disk, "sync").mock.mockImplementationOnce((path, done) => {
    it.disk.failsSyncs = true;
    works(path, () => {
      it.disk.failsSyncs = false;
      done(new StorageError("full", "no space left on device"));
    });
  });
  it.log.removeBelow(it.append("new")[0] ?? 0);
  ok(it.host.wait((done) => it.log.whenRemoved(done)) instanceof FailedSync);
  it.host.run(10_000);
  equal(textsAfterPowerCut(it).length, 1);
});
