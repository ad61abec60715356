/** Writes a stream with the note `disk-room`, and one with a manifest. Both need many segments, so those are small. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Harness } from "../../unit/jetstream/harness.ts";
import { filesIn, pack } from "./releases.ts";

const SEGMENT = 4096;
export const [LIMIT, STORED] = [1500, 800];
export const [PER_SUBJECT, DELETED] = [40, 2];
/** This disk has room for the records at the stream's limit, but not for their index too. */
const SMALL_DISK = 84 * LIMIT;

function harnessWith(capacity: number): Harness {
  const h = new Harness({ segmentBytes: SEGMENT, indexMemory: 0 });
  h.disk.capacity = capacity;
  return h;
}

export function publishReadings(h: Harness, count: number): void {
  for (let n = 0; n < count; n++) {
    h.send(`s.room${n % 10}0.temp`, "21.5");
    if (n % 25 === 24) h.advance(100);
  }
  h.advance(3000);
}

export function writeSampleRoom(folder: string): void {
  const h = harnessWith(4 * SMALL_DISK);
  h.addStream({ max_msgs: LIMIT });
  publishReadings(h, STORED);
  save(h, join(folder, "disk-room"));
}

/** The stream has a segment with a gap, and a gap of whole segments. */
export function writeSampleManifest(folder: string): void {
  const h = harnessWith(Infinity);
  h.addStream();
  for (const subject of ["s.first", "s.purged", "s.last"])
    for (let n = 0; n < PER_SUBJECT; n++) h.publish(subject, subject.padEnd(400));
  h.api("STREAM.MSG.DELETE.S", { seq: DELETED, no_erase: true });
  h.api("STREAM.PURGE.S", { filter: "s.purged" });
  h.advance(60_000);
  save(h, join(folder, "manifest"));
}

function save(h: Harness, dir: string): void {
  h.clock.wait((done) => h.js.stop(done));
  for (const path of h.disk.paths()) {
    const bytes = new Uint8Array(h.disk.size(path));
    h.disk.read(path, 0, bytes);
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), bytes);
  }
  pack(dir);
}

/** Opens a sample on a disk that is smaller than the one on which it was written. */
export function openOnSmallDisk(dir: string): Harness {
  const h = harnessWith(SMALL_DISK);
  for (const path of filesIn(dir))
    h.clock.wait((done) => h.disk.write(path, 0, readFileSync(join(dir, path)), done));
  h.restart({ kill: true });
  return h;
}
