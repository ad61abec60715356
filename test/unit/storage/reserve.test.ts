/** The unused space at the end of a log with many small syncs. */
import { deepEqual, equal, fail, match, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { readFile } from "../../../src/storage/index.ts";
import { repoUrl } from "../../support/root.ts";
import { seedsOf } from "../../support/seeds.ts";
import { type Fixture, numbered, setUp } from "./log-fixture.ts";
import { Random, VirtualHost } from "./virtual-host.ts";

const MIB = 1024 * 1024;

const lastSegment = (it: Fixture) => it.log.index.segments.at(-1) ?? fail("no segment");

function syncEach(it: Fixture, texts: string[]): void {
  for (const text of texts) {
    it.append(text);
    equal(
      it.host.wait((done) => it.log.sync(done)),
      null,
    );
  }
}

function busyLog(count = 200, options = {}) {
  const it = setUp(options);
  const texts = numbered(count, 100);
  syncEach(it, texts);
  const { path, size } = lastSegment(it);
  return { it, texts, path, size };
}

const unused = (it: Fixture) =>
  it.log.index.segments.map(({ path, size }) => it.disk.size(path) - size);

const contentOf = (it: Fixture, path: string) => readFile(it.disk, path) ?? fail(path);

const overwrite = (it: Fixture, path: string, position: number, bytes: Uint8Array) =>
  it.disk.write(path, position, bytes, () => {});

test("most small syncs leave the size of the file alone", () => {
  const { it, path } = busyLog();
  const sizes = new Set();
  for (const text of numbered(2000, 100)) {
    syncEach(it, [text]);
    sizes.add(it.disk.size(path));
  }
  ok(sizes.size <= 6, `${sizes.size} sizes`);
});

test("a file gets no unused space after few syncs, large syncs, or writes without syncs", () => {
  const [few, large, lazy] = [busyLog(20).it, setUp(), busyLog().it];
  syncEach(large, numbered(50, 16_000));
  for (const text of numbered(5000, 100)) {
    lazy.append(text);
    lazy.log.flush();
  }
  deepEqual([few, large, lazy].flatMap(unused), [0, 0, 0]);
});

test("unused space at most doubles a small file, and closed files have none", () => {
  const it = setUp({ segmentBytes: 200_000 });
  for (const text of numbered(4000, 100)) {
    syncEach(it, [text]);
    const sizes = unused(it);
    ok((sizes.pop() ?? 0) <= Math.min(64 * 1024, lastSegment(it).size));
    ok(sizes.every((size) => size === 0));
  }
  equal(it.segments().length, 3);
});

test("a clean stop removes the unused space for good", () => {
  const { it, texts, path, size } = busyLog();
  ok(it.disk.size(path) > size);
  it.host.wait((done) => it.log.close(done));
  it.crash(() => it.disk.powerOff());
  deepEqual([it.disk.size(path), it.texts(), it.host.lines], [size, texts, []]);
});

test("a start after a crash reports nothing, and uses the space", () => {
  const { it, texts, path } = busyLog();
  const size = it.disk.size(path);
  for (const text of ["a", "b", "c"]) {
    it.crash(() => it.disk.powerOff());
    deepEqual([it.texts(), it.log.lost.count, it.host.lines], [texts, 0, []]);
    syncEach(it, [text]);
    texts.push(text);
  }
  equal(it.disk.size(path), size);
});

test("records of every size fit the end of the unused space", () => {
  for (let gap = -40; gap <= 60; gap++) {
    const { it, texts, path, size } = busyLog(40);
    // The next run has not seen enough syncs to add space.
    it.crash();
    texts.push("x".repeat(it.disk.size(path) - size - 20 - gap));
    syncEach(it, texts.slice(-1));
    it.crash();
    deepEqual([it.texts(), it.host.lines], [texts, []], `gap ${gap}`);
  }
});

for (const missing of ["start", "end"])
  test(`a write without its ${missing} is cut off as incomplete`, () => {
    const { it, texts, path, size } = busyLog();
    const before = contentOf(it, path);
    it.append("torn".padEnd(1000));
    it.log.flush();
    const [from, to] = missing === "start" ? [size, size + 512] : [size + 512, before.length];
    it.crash(() => overwrite(it, path, from, before.subarray(from, to)));
    deepEqual([it.texts(), it.disk.size(path)], [texts, size]);
    ok(it.host.lines.length > 0);
    for (const line of it.host.lines) match(line, /ended with an incomplete write/);
  });

for (const [part, before] of [
  ["body", 1],
  ["header", 112],
] as const)
  test(`damage in the ${part} of the last record is counted as damage`, () => {
    const { it, texts, path, size } = busyLog();
    it.crash(() => it.disk.flipBit(path, size - before));
    deepEqual([it.texts(), it.log.lost.seqs], [texts.slice(0, -1), [200]]);
    match(it.host.lines.join(), /lost sequence 200: .* is damaged/);
    deepEqual(it.append("next"), [201]);
  });

test("a write that the device has dropped does not hide the synced records after it", () => {
  const { it, texts, path, size } = busyLog();
  const before = contentOf(it, path).subarray(size, size + 120);
  syncEach(it, ["dropped".padEnd(100), "kept"]);
  it.crash(() => overwrite(it, path, size, before));
  deepEqual([it.texts(), it.log.lost.seqs], [[...texts, "kept"], [201]]);
});

test("a filler's header in place of a missing write hides neither the intact frames nor later records", () => {
  const { it, texts, path, size } = busyLog();
  const before = contentOf(it, path).subarray(size, size + 120);
  it.append("missing".padEnd(100), "arrived");
  it.log.flush();
  it.crash(() => overwrite(it, path, size, before));
  syncEach(it, ["synced"]);
  it.crash(() => it.disk.powerOff());
  deepEqual([it.texts(), it.log.lost.seqs], [[...texts, "arrived", "synced"], [201]]);
});

test("a replaced record stays if its successor is missing and the filler is intact", () => {
  const { it, texts, path, size } = busyLog();
  const filler = contentOf(it, path).subarray(size);
  it.append("x".repeat(filler.length - 20));
  it.log.remove(200);
  it.log.flush();
  it.crash(() => overwrite(it, path, size, filler));
  deepEqual(it.texts(), texts);
});

test("a flipped bit or a bad sector in the unused space loses nothing", () => {
  for (const fault of ["flipBit", "breakSector"] as const) {
    const { it, texts, path } = busyLog(600);
    it.crash(() => it.disk[fault](path, it.disk.size(path) - 1));
    deepEqual([it.texts(), it.log.lost.count, it.append("next")], [texts, 0, [601]], fault);
  }
});

test("a bad last sector counts no more losses than it has room for", () => {
  const { it, path, size } = busyLog(600);
  ok(it.disk.size(path) > size + 32_000);
  it.crash(() => it.disk.breakSector(path, size));
  ok(it.log.lost.seqs.includes(600));
  ok(it.log.lost.count <= 4096 / 20, `${it.log.lost.count} lost`);
});

test("an erasure leaves the unused space intact", () => {
  const { it, texts } = busyLog();
  it.disk.writeDelay = 1;
  for (const seq of [100, 200]) it.log.erase(seq);
  syncEach(it, ["next"]);
  it.crash();
  const kept = [...texts.filter((_, i) => i !== 99 && i !== 199), "next"];
  deepEqual([it.texts(), it.find("<record 200>"), it.host.lines], [kept, null, []]);
});

test("a nearly full disk gets no unused space", () => {
  const it = setUp();
  it.disk.capacity = 8 * MIB;
  syncEach(it, numbered(200, 100));
  deepEqual(unused(it), [0]);
});

test("a quota that the free space does not show takes all records that fit", () => {
  const { it, texts } = busyLog();
  const write = it.disk.write.bind(it.disk);
  it.disk.write = (...args) => {
    it.disk.capacity = 100_000;
    write(...args);
    it.disk.capacity = Infinity;
  };
  const more = numbered(Math.floor((100_000 - 4096 - lastSegment(it).size) / 120), 100);
  syncEach(it, more);
  it.crash();
  deepEqual([it.texts(), it.host.lines], [[...texts, ...more], []]);
});

test("power cuts lose no synced record, and bring back no other content", () => {
  for (const seed of seedsOf(30)) {
    const random = new Random(seed);
    const it = setUp({ segmentBytes: 60_000, compression: seed % 5 === 0 });
    const synced = new Map<number, string>();
    for (let run = 0; run < 6; run++) {
      it.disk.writeDelay = random.pick([0, 1]);
      for (let n = random.between(30, 150); n > 0; n--) {
        const text = `${run}.${n}`.padEnd(random.pick([10, 100, 700]), "-");
        const seq = it.log.append(Buffer.from(text));
        it.log.sync((error) => void (error === null && synced.set(seq, text)));
        it.host.run(n > 3 ? 10 : 0);
      }
      const host = new VirtualHost(random);
      it.crash(() => it.disk.powerOff(host));
      it.disk.kill(it.host);
      const wanted = new Set(synced.values());
      const found = it.texts().filter((text) => wanted.has(text));
      deepEqual(found, [...wanted], `seed ${seed}`);
    }
  }
});

test("the stored sample with unused space opens, and is what this release writes", () => {
  const sample = readFileSync(repoUrl("test/unit/storage/format-1-filler.bin"));
  const { it, texts, path } = busyLog(40);
  deepEqual(Buffer.from(contentOf(it, path)), sample);
  const other = setUp();
  other.crash(() => overwrite(other, path, 0, sample));
  deepEqual([other.texts(), other.host.lines], [texts, []]);
  ok(unused(other).every((size) => size > 0));
});

for (const isTorn of [true, false])
  test(`an atomic group that extends the unused space is ${isTorn ? "dropped if only its end is stored" : "kept"}`, () => {
    const { it, texts, path, size } = busyLog();
    const before = contentOf(it, path);
    // The second member begins exactly where the file has ended.
    const group = ["first".padEnd(before.length - size - 20, "."), "second", "third"];
    it.log.atomically(() => it.append(...group));
    it.log.flush();
    it.crash(() => isTorn && overwrite(it, path, 0, before));
    deepEqual(it.texts(), isTorn ? texts : [...texts, ...group]);
    equal(it.log.lost.count > 0, isTorn);
  });

test("an atomic group is kept after skipped sequences, and without its erased first member", () => {
  const { it, texts } = busyLog();
  it.log.skipTo(300);
  it.log.atomically(() => it.append("first", "second", "third"));
  it.log.erase(301);
  it.log.flush();
  it.crash();
  deepEqual(it.texts(), [...texts, "second", "third"]);
});
