/** Takes the place of a folder that cannot be opened, so that the folder stays as it is. */
import { messageOf } from "../../core/index.ts";
import { type Completion, type Disk, StorageError } from "../disk.ts";
import { MemoryDisk } from "./memory-disk.ts";

/** An empty disk that fails each write, as a read-only one does. Its error names the `cause`. */
export class StandInDisk extends MemoryDisk {
  override readonly isVolatile = false;
  readonly error: StorageError;
  readonly #describe: Disk["describe"];

  constructor(describe: Disk["describe"], cause: unknown) {
    super();
    this.#describe = describe;
    // The package's updater looks for this text in `/linkz`.
    this.error = new StorageError("io", `its folder could not be opened: ${messageOf(cause)}`);
  }

  override describe(path: string): string {
    return this.#describe(path);
  }

  override write(_path: string, _position: number, _bytes: Uint8Array, done: Completion): void {
    done(this.error);
  }

  /** It holds no lock. */
  close(): void {}
}
