/** The log on a simulated disk: durability, damage, a full disk, and reclaiming space. */
import { deepEqual, equal, fail, match, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { ByteWriter } from "../../../src/core/index.ts";
import { xxh32 } from "../../../src/storage/checksum.ts";
import { Log, readFile, RecordView, viewOf } from "../../../src/storage/index.ts";
import { numbered, setUp } from "./log-fixture.ts";
import { Random, VirtualHost } from "./virtual-host.ts";
import { seedsOf } from "../../support/seeds.ts";

test("the checksum is XXH32", () => {
  const hash = (text: string) => xxh32(viewOf(Buffer.from(text)), 0, text.length, 0) >>> 0;
  deepEqual(
    ["", "abc", "Nobody inspects the spammish repetition"].map(hash),
    [0x02cc5d05, 0x32d153ff, 0xe2293b2f],
  );
});

test("a batch is readable at once and costs one write", () => {
  const it = setUp();
  it.append(...numbered(100));
  deepEqual([it.texts(), it.log.committedSeq, it.disk.counts.writes], [numbered(100), 0, 0]);
  it.log.flush();
  deepEqual([it.log.committedSeq, it.log.syncedSeq, it.disk.counts.writes], [100, 0, 1]);
});

test("with sync always, one slow fsync covers the batches that arrived during the one before", () => {
  const it = setUp({ syncInterval: "always" });
  it.disk.syncDelay = 500;
  let acknowledged = 0;
  for (const text of numbered(100)) {
    const [seq = 0] = it.append(text);
    it.log.whenCommitted(() => ok(it.log.syncedSeq >= seq && ++acknowledged === seq));
    it.log.flush();
  }
  equal(acknowledged, 0);
  it.host.run(2000);
  // The third is that of the new mark.
  deepEqual([acknowledged, it.disk.counts.syncs], [100, 3]);
});

test("batches that wait behind a slow write are joined, and can be read meanwhile", () => {
  const it = setUp();
  it.disk.writeDelay = 100;
  for (const text of numbered(100)) {
    it.append(text);
    it.log.flush();
  }
  deepEqual(it.texts(), numbered(100));
  it.host.run(200);
  deepEqual([it.log.committedSeq, it.disk.counts.writes], [100, 2]);
});

test("an idle log writes nothing and sets no timer, also after a restart", () => {
  const it = setUp();
  it.append("one");
  it.host.run(120_000);
  const { writes } = it.disk.counts;
  deepEqual([it.log.syncedSeq, it.host.timers], [1, 0]);
  it.crash();
  it.host.run(120_000);
  deepEqual([it.disk.counts.writes, it.host.timers], [writes, 0]);
});

const flipped = (_context: string, bytes: Uint8Array) => bytes.map((byte) => ~byte);
const flippedPieces = (context: string, bytes: Uint8Array) => [
  flipped(context, bytes.subarray(0, 5)),
  flipped(context, bytes.subarray(5)),
];
const CODECS = {
  plain: {},
  compressed: { compression: true },
  encrypted: { cipher: { seal: flipped, sealPieces: flippedPieces, open: flipped } },
};

test("small records of one write are encrypted together, and damage loses only their pack", () => {
  const it = setUp(CODECS.encrypted);
  const texts = numbered(400, 100);
  it.append(...texts);
  it.log.flush();
  const { path, size, packs } = it.log.index.segments[0] ?? fail("no segment");
  equal(packs, 12);
  it.crash(() => it.disk.flipBit(path, size >> 1));
  const { seqs } = it.log.lost;
  equal(seqs.length, 35);
  deepEqual(
    it.texts(),
    texts.filter((_, i) => !seqs.includes(i + 1)),
  );
});

for (const [name, codec] of Object.entries(CODECS)) {
  test(`${name}: transient reads do not change a record that an earlier read has returned`, () => {
    const it = setUp(codec);
    const random = new Random(1);
    // Random bytes do not compress.
    const records = Array.from({ length: 60 }, () =>
      Uint8Array.from({ length: 40_000 }, () => random.below(256)),
    );
    for (const record of records) it.log.append(record);
    it.log.flush();
    it.crash();
    const kept: [RecordView, number][] = [];
    const bodyOf = ({ bytes, start, end }: RecordView) => bytes.subarray(start, end);
    for (const [i, record] of records.entries()) {
      const view = Object.assign(new RecordView(), { isTransient: i % 7 > 0 });
      it.log.read(i + 1, view);
      deepEqual(bodyOf(view), record);
      if (!view.isTransient) kept.push([view, i]);
    }
    for (const [view, i] of kept) deepEqual(bodyOf(view), records[i]);
  });

  test(`${name}: a note survives a crash`, () => {
    const it = setUp(codec);
    it.log.setNote("key", "value");
    it.log.flush();
    it.crash();
    equal(it.log.getNote("key"), "value");
  });

  test(`${name}: a record that is begun and never ended does not harm the others`, () => {
    for (const later of [[], ["later"]]) {
      const it = setUp(codec);
      it.append("committed");
      it.log.flush();
      it.append("same batch");
      it.log.begin(30);
      it.append(...later);
      it.log.flush();
      it.crash();
      deepEqual([it.texts(), it.host.lines], [["committed", "same batch", ...later], []]);
    }
  });
}

test("a removal that is interrupted while it is encoded removes no other record", (t) => {
  const it = setUp();
  it.append(...numbered(10));
  it.log.flush();
  it.log.remove(3);
  t.mock
    .method(ByteWriter.prototype, "varint")
    .mock.mockImplementationOnce(() => fail("aborted"), 1);
  throws(() => it.log.flush(), /aborted/);
  it.log.flush();
  it.crash();
  deepEqual([it.texts(), it.host.lines], [numbered(10).toSpliced(2, 1), []]);
});

test("a torn tail is cut off and logged, and its sequence is not used again", () => {
  const it = setUp();
  it.append(...numbered(3));
  it.log.flush();
  const [path = "", at = 0] = it.find("<record 3>") ?? [];
  it.crash(() => it.disk.truncate(path, at + 4));
  match(it.host.lines.join(), /lost sequence 3: .* incomplete write, which was cut off/);
  deepEqual(it.append("next"), [4]);
  it.log.flush();
  it.crash();
  deepEqual([it.texts(), it.host.lines], [[...numbered(2), "next"], []]);
});

for (const cut of ["recovery", "interrupted recovery", "rewind"]) {
  test(`a power failure does not bring back a removal that was cut off by ${cut}`, (t) => {
    for (const seed of seedsOf(50)) {
      const it = setUp();
      it.append("kept");
      it.log.flush();
      if (cut === "rewind") it.append("dropped");
      it.log.remove(1);
      it.host.wait((done) => it.log.sync(done));
      const [path = ""] = it.segments();
      // The removal ends with a zero, so it is whole again if the file grows by unwritten sectors.
      const tear = () => {
        it.disk.truncate(path, it.disk.size(path) - 1);
        it.disk.syncBlocking(path);
      };
      if (cut === "rewind") it.log.rewind(1);
      else tear();
      if (cut === "interrupted recovery") {
        const sync = t.mock.method(it.disk, "syncBlocking", () => fail("killed"));
        throws(() => it.crash(), /killed/);
        sync.mock.restore();
      }
      it.crash();
      it.append("x".repeat(100));
      it.log.flush();
      it.crash(() => it.disk.powerOff(new VirtualHost(new Random(seed))));
      deepEqual(it.texts().slice(0, 1), ["kept"], `seed ${seed}`);
    }
  });
}

test("sequences are not used again if the device loses records that were synced", () => {
  const it = setUp();
  it.append(...numbered(50));
  it.host.wait((done) => it.log.sync(done));
  const [path = "", at = 0] = it.find("<record 10>") ?? [];
  it.crash(() => it.disk.truncate(path, at));
  deepEqual([it.texts(), it.append("next"), it.log.lost.seqs.length], [numbered(9), [51], 41]);
});

test("any flipped bit loses at most its own record", () => {
  const records = numbered(5);
  for (let position = 0, size = 1; position < size; position++) {
    const it = setUp();
    it.append(...records);
    it.log.flush();
    const [path = ""] = it.segments();
    size = it.disk.size(path);
    const own = records.findIndex((text) => {
      const at = it.find(text)?.[1] ?? 0;
      return position >= at - 20 && position < at + text.length;
    });
    it.crash(() => it.disk.flipBit(path, position, position % 8));
    deepEqual(
      it.texts(),
      records.filter((_, i) => i !== own),
      `byte ${position}`,
    );
    if (own >= 0 && own < 4) deepEqual(it.log.lost.seqs, [own + 1]);
  }
});

test("a payload that holds frames does not become records after damage", () => {
  const other = setUp();
  other.host.random();
  const forged = new Log({ ...other, folder: "forged", label: "", syncInterval: 1 });
  forged.skipTo(1);
  forged.append(Buffer.from("forged"));
  forged.flush();
  const it = setUp();
  it.log.append(readFile(other.disk, other.segments()[0] ?? "") ?? Buffer.alloc(0));
  it.append("real");
  it.log.flush();
  it.crash(() => it.disk.flipBit(it.segments()[0] ?? "", 16 + 20 + 5));
  deepEqual(it.texts(), ["real"]);
});

test("an atomic group without its commit is invisible", () => {
  const it = setUp();
  it.append("before");
  it.log.atomically(() => it.append(...numbered(3)));
  it.log.flush();
  const [path = "", at = 0] = it.find("<record 3>") ?? [];
  it.crash(() => it.disk.truncate(path, at + "<record 3>".length));
  it.log.atomically(() => it.append("after"));
  it.log.flush();
  it.crash();
  deepEqual(it.texts(), ["before", "after"]);
});

test("a newer format is refused by its version, and the file is left alone", () => {
  const it = setUp();
  it.log.flush();
  const [path = ""] = it.segments();
  it.disk.write(path, 8, new Uint8Array(Int32Array.of(2, ~2).buffer), () => {});
  const before = readFile(it.disk, path);
  throws(() => it.crash(), { code: "version", message: /\.log has format version 2, but/ });
  deepEqual(readFile(it.disk, path), before);
});

test("writing resumes by itself when a full disk has room again", () => {
  const it = setUp();
  it.disk.capacity = 500;
  it.append(...numbered(10, 100));
  equal(it.host.wait<{ code: string } | null>((done) => it.log.whenCommitted(done))?.code, "full");
  it.host.run(10_000);
  deepEqual([it.log.failure?.code, it.log.committedSeq, it.texts().length], ["full", 0, 10]);
  it.disk.capacity = Infinity;
  it.host.run(1000);
  deepEqual([it.log.failure, it.log.committedSeq, it.host.lines.length], [null, 10, 2]);
  it.crash();
  deepEqual(it.texts(), numbered(10, 100));
});

test("removing records makes room on a disk that the log itself has filled", () => {
  const it = setUp({ segmentBytes: 1000 });
  it.host.run(1000);
  it.disk.capacity = it.disk.usedBytes + 5500;
  while (it.log.failure === null) {
    it.append("x".repeat(100));
    it.log.flush();
  }
  it.log.removeBelow(30);
  it.host.run(5000);
  equal(it.log.failure, null);
});

test("a failed fsync is never followed by an acknowledgement", () => {
  const it = setUp({ syncInterval: "always" });
  it.disk.failsSyncs = true;
  it.append("one");
  ok(it.host.wait((done) => it.log.whenCommitted(done)));
  it.disk.failsSyncs = false;
  ok(it.host.wait((done) => it.log.whenCommitted(done)));
  equal(it.log.committedSeq, 0);
});

test("the space of removed records is reclaimed, wherever they are", () => {
  const it = setUp({ segmentBytes: 4000 });
  const kept = numbered(2000, 100).filter((text, i) => {
    const [seq = 0] = it.append(text);
    if (i % 50 === 0) it.host.run(100);
    return i % 100 === 0 || !it.log.remove(seq);
  });
  it.host.run(5000);
  ok(it.disk.usedBytes < 12_000 && it.segments().length < 8, `${it.disk.usedBytes} bytes`);
  it.crash();
  deepEqual(it.texts(), kept);
});

for (const compression of [false, true]) {
  test(`erasing overwrites a record ${compression ? "inside a pack" : "in place"}`, () => {
    const it = setUp({ compression });
    it.append("first", "ZYXWVUTSRQ", "last");
    it.log.flush();
    ok(it.find("ZYXWVUTSRQ"));
    it.log.erase(2);
    it.host.run(compression ? 2000 : 0);
    equal(it.find("ZYXWVUTSRQ"), null);
    it.crash();
    deepEqual([it.texts(), it.host.lines], [["first", "last"], []]);
  });
}

test("records that arrive one at a time are compressed together later", () => {
  const it = setUp({ compression: true, segmentBytes: 20_000 });
  const texts = numbered(2000).map((text) => `{"sensor":"boiler","unit":"celsius","id":"${text}"}`);
  for (const text of texts) {
    it.append(text);
    it.log.flush();
  }
  it.host.run(5000);
  ok(it.disk.usedBytes < texts.join("").length / 2, `${it.disk.usedBytes} bytes`);
  it.crash();
  deepEqual(it.texts(), texts);
});

test("a queue keeps the index of only a few segments in memory", () => {
  const it = setUp({ segmentBytes: 1000 });
  const loaded = () => it.log.index.segments.filter((segment) => segment.isLoaded).length;
  const texts = numbered(500, 100);
  it.append(...texts);
  it.log.flush();
  it.crash();
  const record = new RecordView();
  for (const [i, text] of texts.entries()) {
    ok(it.log.read(i + 1, record));
    equal(Buffer.from(record.bytes.subarray(record.start, record.end)).toString(), text);
    it.log.removeBelow(i + 2);
    if (i % 9 === 0) it.host.run(1001);
    ok(loaded() <= 4, `${loaded()} segments`);
  }
});

test("fuzz: a mangled file opens, yields only records that were written, and accepts more", () => {
  for (const seed of seedsOf(50)) {
    const random = new Random(seed);
    const it = setUp({
      segmentBytes: 1500,
      compression: seed % 3 === 0,
    });
    const texts = numbered(30, 80);
    for (const text of texts) {
      it.log.atomically(() => it.append(text));
      if (random.chance(0.3)) it.log.remove(random.between(1, 30));
      if (random.chance(0.3)) it.log.setNote("note", text);
      if (random.chance(0.5)) it.log.flush();
    }
    it.log.flush();
    it.crash(() => {
      for (let i = random.between(1, 5); i > 0; i--) {
        const path = random.pick(it.segments());
        const old = readFile(it.disk, path) ?? Buffer.alloc(0);
        const at = random.below(old.length);
        const junk = [
          random.bytes(random.below(64)),
          new Uint8Array(200),
          old.subarray(random.below(at)),
        ];
        if (random.chance(0.2)) it.disk.truncate(path, at);
        else it.disk.write(path, at, random.pick(junk), () => {});
      }
    });
    const found = it.texts();
    deepEqual(
      found,
      texts.filter((text) => found.includes(text)),
      `seed ${seed}`,
    );
    it.append("more");
    it.host.run(5000);
    it.crash();
    deepEqual(it.texts(), [...found, "more"], `seed ${seed}`);
  }
});

test("a queue in use rarely writes its mark, and completes it when it becomes idle", () => {
  const it = setUp({ isQueue: true });
  const markedSeq = () => viewOf(readFile(it.disk, "log/mark") ?? fail()).getFloat64(0, true);
  const marked = new Set<number>();
  for (const text of numbered(300)) {
    it.append(text);
    it.host.run(1000);
    marked.add(markedSeq());
  }
  equal(marked.size, 3);
  it.host.run(2000);
  equal(markedSeq(), 300);
});

test("a queue that passes on each record rarely writes its mark, however long it pauses", () => {
  const it = setUp({ isQueue: true });
  const marks = new Set<string>();
  for (const text of numbered(100)) {
    it.append(text);
    it.log.removeBelow(it.log.lastSeq + 1);
    it.host.run(5000);
    marks.add(String(readFile(it.disk, "log/mark") ?? fail()));
  }
  equal(marks.size, 1);
});
