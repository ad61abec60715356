/**
 * Reads a segment file around its unreadable sectors. Such a sector reads as zeros, so the frames
 * in it fail their checksums and are handled like any other damage.
 */
import { isBadSector, onHintFailure, type StorageError, type Disk } from "../disk.ts";
import { MARK_FILE, type Segment } from "../segment.ts";
import type { Steps } from "../steps.ts";

/** The page size. The system fails a whole page if one of its sectors is bad. */
export const SECTOR_BYTES = 4096;

export class SectorReader {
  readonly #disk: Disk;
  readonly #isBlocking: boolean;

  /** The steps of a blocking reader never yield. */
  constructor(disk: Disk, isBlocking: boolean) {
    this.#disk = disk;
    this.#isBlocking = isBlocking;
  }

  /** Returns the number of bytes read. Throws if the whole device fails, because that may pass. */
  *read(segment: Segment, position: number, into: Uint8Array): Steps<number> {
    const whole = yield* this.#attempt(segment.path, position, into);
    if (typeof whole === "number") return whole;
    for (let at = 0; at < into.length;) {
      const part = into.subarray(at, at + SECTOR_BYTES - ((position + at) % SECTOR_BYTES));
      const count = yield* this.#attempt(segment.path, position + at, part);
      if (typeof count !== "number") {
        if (!(yield* this.#isDeviceWorking(segment, position + at))) throw count;
        segment.hasBadSector = true;
        part.fill(0);
      } else if (count < part.length) return at + count;
      at += part.length;
    }
    return into.length;
  }

  /** The end of the file's last sector that is unreadable or holds more than zeros. */
  *endOfContent({ path, size }: Segment): Steps<number> {
    for (let end = size; end > 0;) {
      const sector = new Uint8Array(end % SECTOR_BYTES || SECTOR_BYTES);
      const count = yield* this.#attempt(path, end - sector.length, sector);
      if (typeof count !== "number" || sector.some((byte) => byte !== 0)) return end;
      end -= sector.length;
    }
    return 0;
  }

  /** False if the log has sectors other than the one at `failed`, and a sample of them fails too. */
  *#isDeviceWorking({ path, name }: Segment, failed: number): Steps<boolean> {
    const sectorOf = (position: number): number => Math.floor(position / SECTOR_BYTES);
    const samples = [0, this.#disk.size(path) - 1].filter(
      (position) => sectorOf(position) !== sectorOf(failed),
    );
    const mark = path.slice(0, -name.length) + MARK_FILE;
    let hasMark = true;
    try {
      hasMark = this.#disk.size(mark) > 0;
      if (hasMark && (yield* this.#isReadable(mark, 0))) return true;
    } catch (error) {
      onHintFailure(error, null);
    }
    for (const position of samples) if (yield* this.#isReadable(path, position)) return true;
    return samples.length === 0 && !hasMark;
  }

  *#isReadable(path: string, position: number): Steps<boolean> {
    return typeof (yield* this.#attempt(path, position, new Uint8Array(1))) === "number";
  }

  *#attempt(path: string, position: number, into: Uint8Array): Steps<number | StorageError> {
    const disk = this.#disk;
    try {
      if (this.#isBlocking || !disk.mayBlockOnRead()) return disk.read(path, position, into);
      let total = 0;
      yield (done) => {
        disk.readInBackground(path, position, into, (error, count) => {
          total = count;
          done(error);
        });
      };
      return total;
    } catch (error) {
      if (isBadSector(error)) return error;
      throw error;
    }
  }
}
