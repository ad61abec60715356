/** The file through which `frond spool purge` asks a running server to purge a subject. */
import { isValidSubject, utf8ToLatin1 } from "../core/index.ts";
import { isItemFault, readFile, StorageError, textOf } from "../storage/index.ts";
import { PURGE_FILE } from "./folder.ts";
import type { QueuePlace, SpoolHost, SpoolQueue } from "./queue.ts";

export class PurgeRequest {
  readonly #host: SpoolHost;
  readonly #place: QueuePlace;
  readonly #path: string;
  /** The file has been handled, or is from an earlier run, and still awaits its removal. */
  #isStale = true;

  constructor(host: SpoolHost, place: QueuePlace) {
    this.#host = host;
    this.#place = place;
    this.#path = `${place.folder}/${PURGE_FILE}`;
    try {
      this.#isStale = place.disk.size(this.#path) >= 0;
      if (this.#isStale) this.#remove();
    } catch (error) {
      if (!isItemFault(error)) throw error;
    }
  }

  /** Carries out a new request, and removes its file when the purge is on the disk. */
  check(spool: { readonly queue: SpoolQueue; purge(subject: string): number }): void {
    const { disk, label } = this.#place;
    try {
      const request = readFile(disk, this.#path);
      if (request === null) this.#isStale = false;
      if (request === null) return;
      if (this.#isStale) return this.#remove();
      const subject = textOf(request);
      if (isValidSubject(utf8ToLatin1(subject))) spool.purge(subject);
      this.#isStale = true;
      spool.queue.log.whenRemoved(() => this.#remove());
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      this.#host.log("debug", `Cannot look for a request to purge ${label}: ${error.message}`);
    }
  }

  /** A request that cannot be removed, as on a read-only disk, must not purge newer messages. */
  #remove(): void {
    this.#place.disk.remove(this.#path, (error) => (this.#isStale = error !== null));
  }
}
