/** The disks in memory that keep a test server's streams and spools from one run to the next. */
import type { LockedDisk } from "../../runtime/spool/slot.ts";
import type { StandInDisks } from "../../server/server-deps.ts";
import { type Completion, MemoryDisk } from "../../storage/index.ts";

class TestDisk extends MemoryDisk implements LockedDisk {
  override readonly isVolatile = false;

  /** As on a real disk, a sync never ends inside the call. */
  override sync(_path: string, done: Completion): void {
    void Promise.resolve(null).then(done);
  }

  override syncFolder(folder: string, done: Completion): void {
    this.sync(folder, done);
  }

  close(): void {}

  copy(): TestDisk {
    const copy = new TestDisk();
    for (const [path, file] of this.files) {
      const bytes = new Uint8Array(file.size);
      file.read(0, bytes);
      copy.created(path).write(0, bytes);
    }
    return copy;
  }
}

export class TestDisks implements StandInDisks {
  readonly streams: TestDisk;
  readonly spools: TestDisk;

  /** A copy has what was written so far, and nothing that the server writes later. */
  constructor(copied?: TestDisks) {
    this.streams = copied?.streams.copy() ?? new TestDisk();
    this.spools = copied?.spools.copy() ?? new TestDisk();
  }
}
