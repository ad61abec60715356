/** A missing segment is reported once, and a segment that the log has deleted never is. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import * as frame from "../../../src/storage/frame.ts";
import { ByteWriter, type LogOptions, readFile, RecordView } from "../../../src/storage/index.ts";
import { decodeManifest } from "../../../src/storage/losses/manifest.ts";
import { seedsOf } from "../../support/seeds.ts";
import { type Fixture, numbered, setUp } from "./log-fixture.ts";
import { Random, VirtualHost } from "./virtual-host.ts";

const ignore = () => {};
const range = (from: number, to: number) =>
  Array.from({ length: to - from + 1 }, (_, i) => from + i);
const errors = (it: Fixture) => it.host.lines.filter((line) => line.startsWith("error"));
const segment = (it: Fixture, at: number) => it.segments().sort().at(at) ?? "";
const remove = (it: Fixture, ...places: number[]) => {
  for (const path of places.map((at) => segment(it, at))) it.disk.remove(path, ignore);
};

/** Ten records in each segment, and five in the last. */
function filled(options: Partial<LogOptions> = {}, count = 55) {
  const it = setUp({ segmentBytes: 1200, ...options });
  it.append(...numbered(count, 100));
  it.host.run(3000);
  return it;
}

/** Appends a frame as a release without manifests does. A new file gets a signature. */
function appendFrame(it: Fixture, path: string, kind: number, body: number[] = []) {
  const size = Math.max(0, it.disk.size(path));
  const out = new ByteWriter().put(size === 0 ? frame.signature() : new Uint8Array(0));
  const at = out.extend(frame.HEADER_BYTES);
  for (const value of body) out.varint(value);
  frame.writeHeader(out.view, at, kind, it.log.lastSeq, out.length - at - frame.HEADER_BYTES);
  frame.sealFrame(out.view, at, Number.parseInt(path.slice(-12, -4), 16) | 0);
  it.disk.write(path, size, out.written(), ignore);
}

const OLD_SEGMENT = "log/0000000007-00000001.log";

for (const isQueue of [false, true]) {
  const kind = isQueue ? "queue" : "log";
  for (const [name, places, lost, lines] of [
    ["first segment", [0], range(1, 10), 1],
    ["middle segment", [2], range(21, 30), 1],
    ["last segment", [-1], range(51, 55), 1],
    ["run of segments", [1, 2, 3], range(11, 40), 1],
    ["first and last segment", [0, -1], [...range(1, 10), ...range(51, 55)], 2],
    ["set of all segments", range(0, 5), range(1, 55), 1],
  ] as const) {
    test(`a ${kind} reports a missing ${name} once`, () => {
      const it = filled({ isQueue });
      it.crash(() => remove(it, ...places));
      deepEqual([it.log.lost.seqs, it.log.lost.count], [lost, lost.length]);
      equal(it.texts().length, 55 - lost.length);
      it.host.run(3000);
      equal(it.host.lines.length, lines);
      match(errors(it).join(), /lost sequences \d+ to \d+: .* is missing/);
      it.crash();
      deepEqual([it.host.lines, it.log.lost.count, it.log.lastSeq], [[], 0, 55]);
    });
  }
}

test("a queue that stops right after its last record can count its last segment", () => {
  const it = filled({ isQueue: true });
  it.append("a", "b");
  it.host.wait((done) => it.log.close(done));
  it.crash(() => remove(it, -1));
  deepEqual(it.log.lost.seqs, range(51, 57));
});

test("a missing middle segment needs no mark", () => {
  const it = filled();
  it.crash(() => it.disk.remove("log/mark", () => remove(it, 2)));
  deepEqual(it.log.lost.seqs, range(21, 30));
});

test("the removed records of a missing segment do not count", () => {
  const it = filled();
  it.log.remove(33);
  it.append(...numbered(10, 100));
  it.log.removeBelow(14);
  for (const seq of [17, 35]) it.log.remove(seq);
  it.host.run(3000);
  it.crash(() => remove(it, 0, 2));
  match(errors(it)[0] ?? "", /lost 6 of the sequences 14 to 20/);
  match(errors(it)[1] ?? "", /lost 8 of the sequences 31 to 40/);
  equal(it.log.lost.count, 14);

  const purged = filled();
  purged.log.removeBelow(53);
  purged.host.run(3000);
  purged.crash(() => remove(purged, 0));
  deepEqual(purged.log.lost.seqs, [53, 54, 55]);
});

test("a zeroed segment is not reported again after its deletion", () => {
  const it = filled();
  const path = segment(it, 2);
  it.crash(() => it.disk.write(path, 0, new Uint8Array(it.disk.size(path)), ignore));
  deepEqual([it.log.lost.count, errors(it).length], [10, 1]);
  it.host.run(3000);
  ok(!it.segments().includes(path));
  it.crash();
  deepEqual(it.host.lines, []);
});

test("an erasure that a power cut has torn is no missing segment", () => {
  const it = filled();
  const [path, at] = it.find("<record 21>") ?? ["", 0];
  const last = segment(it, -1);
  const size = it.disk.size(last);
  it.log.erase(21);
  it.crash(() => {
    it.disk.truncate(last, size);
    it.disk.flipBit(path, at);
  });
  deepEqual(errors(it), []);
});

test("segments that an earlier release has deleted are not lost", () => {
  for (const hasNewSegment of [false, true]) {
    const it = filled();
    it.crash(() => {
      // The mark stays as it was, as after a power cut.
      appendFrame(it, segment(it, -1), frame.REMOVE, [0, 1, 9, 21, 9]);
      if (hasNewSegment) appendFrame(it, OLD_SEGMENT, frame.LAST);
      remove(it, 0, 2);
    });
    deepEqual([it.host.lines, it.texts().length], [[], 35]);
  }
});

test("the log of an earlier release shows a missing first segment, and gets a manifest", () => {
  const old = () => {
    const it = filled();
    it.crash(() => {
      appendFrame(it, OLD_SEGMENT, frame.LAST);
      it.disk.capacity = it.disk.usedBytes;
    });
    it.host.run(3000);
    deepEqual([it.host.lines, it.log.failure], [[], null]);
    it.disk.capacity = Infinity;
    return it;
  };
  const first = old();
  first.crash(() => remove(first, 0));
  deepEqual(first.log.lost.seqs, range(1, 10));

  const it = old();
  it.crash(() => (it.disk.isReadOnly = true));
  it.host.run(3000);
  deepEqual([it.host.lines, it.log.failure], [[], null]);
  it.crash(() => (it.disk.isReadOnly = false));
  it.host.run(10);
  it.crash(() => remove(it, 2));
  deepEqual(it.log.lost.seqs, range(21, 30));
});

test("segments that were deleted on a disk without room even for the mark are not lost", () => {
  for (const isQueue of [false, true]) {
    const it = filled({ isQueue });
    const write = it.disk.write.bind(it.disk);
    it.disk.write = (_path, _position, _bytes, done) => {
      it.disk.capacity = 0;
      write(segment(it, -1), 1e6, new Uint8Array(1), done);
    };
    it.log.removeBelow(25);
    it.host.run(5000);
    equal(it.segments().length, 4);
    it.crash();
    equal(it.log.lost.count, 0);
  }
});

test("a rewind that cuts off removals does not make their segments lost", () => {
  const it = filled();
  it.log.removeBelow(25);
  it.host.run(3000);
  it.crash();
  it.host.run(10);
  ok(it.log.rewind(53));
  it.crash();
  it.host.run(3000);
  it.crash();
  deepEqual([it.log.lost.count, it.log.lastSeq], [0, 53]);
});

test("random removals, kills and power cuts make no deleted segment lost, and hide no missing one", () => {
  for (const seed of seedsOf(20)) {
    const random = new Random(seed);
    const below = (limit: number) => Math.floor(random.next() * limit);
    const it = setUp({ segmentBytes: 1200, isQueue: seed % 2 === 0 });
    it.disk.writeDelay = below(3);
    for (let step = 0; step < 120; step++) {
      const from = it.log.firstSeq + below(it.log.lastSeq - it.log.firstSeq + 1);
      const action = below(12);
      if (action < 5) it.append(...numbered(below(25), 100));
      else if (action < 8)
        for (const seq of range(from, from + below(30))) {
          if (action === 5 || below(4) > 0) it.log.remove(seq);
        }
      else if (action === 8) it.log.removeBelow(it.log.firstSeq + below(20));
      else if (action === 9) it.log.erase(from);
      else {
        const before = it.log.index.segments;
        it.crash(() => {
          it.host = new VirtualHost(new Random(below(2 ** 30)));
          if (action === 10) it.disk.powerOff(it.host);
          else it.disk.kill(it.host);
        });
        // A power cut can really empty a segment that was not synced.
        for (const [line, last] of it.host.lines.join().matchAll(/(\d+): a segment before/g)) {
          const file = before.find((one) => one.count > 0 && one.last >= Number(last));
          const isReal = file !== undefined && file.base <= Number(last);
          ok(action === 10 && isReal, `seed ${seed}: ${line}`);
        }
      }
      it.host.run(below(3) * 1000, below(30));
    }
    it.host.run(5000);
    it.host.wait((done) => it.log.close(done));
    const { path, live } = it.log.index.segments.slice(0, -1).find((one) => one.live > 0) ?? {};
    if (path === undefined) continue;
    it.crash(() => it.disk.remove(path, ignore));
    ok(errors(it).join().includes("is missing"), `seed ${seed}: ${live} records vanished`);
  }
});

test("the records of a zeroed segment take one line, and few if they are read slowly", () => {
  for (const pause of [0, 10_000]) {
    const it = filled({ segmentBytes: 120_000 }, 1500);
    const path = segment(it, 0);
    it.disk.write(path, 0, new Uint8Array(it.disk.size(path)), ignore);
    const record = new RecordView();
    for (const seq of range(1, 1000)) {
      it.log.read(seq, record);
      if (pause > 0) it.host.run(pause);
    }
    it.host.wait((done) => it.log.close(done));
    deepEqual(it.log.lost.seqs, range(1, 1000));
    ok(errors(it).length <= (pause === 0 ? 1 : 20), errors(it).join("\n"));
    match(errors(it).at(-1) ?? "", /lost sequences \d+ to 1000: .* is damaged/);
  }
});

test("a start logs the scattered damage of a segment in one line", () => {
  const it = filled({ segmentBytes: 120_000 }, 500);
  it.crash(() => {
    const bytes = Buffer.from(readFile(it.disk, segment(it, 0)) ?? []);
    for (let seq = 2; seq < 500; seq += 2)
      it.disk.flipBit(segment(it, 0), bytes.indexOf(`<record ${seq}>`));
  });
  equal(it.host.lines.length, 1);
  match(errors(it).join(), /lost 249 of the sequences 2 to 498: .* and 248 more/);
});

test("a manifest of version 1 lists its runs, and one of another version is ignored", () => {
  deepEqual(decodeManifest(Buffer.from("0101c701c801c9010903", "hex")), [
    { from: 1, to: 200, live: 200 },
    { from: 201, to: 210, live: 3 },
  ]);
  equal(decodeManifest(Buffer.from("02010101", "hex")), null);
});
