/**
 * Shows whether an earlier release has opened an account's streams since a change was logged. Such a
 * release ignores the change, and may make newer ones. It also deletes every name with `TRASH_PREFIX`
 * at its start, so an empty file with that prefix exists only until then.
 */
import type { Completion, Disk, StorageHost } from "../../storage/index.ts";

/** A deleted store's folder has this prefix until it is removed. */
export const TRASH_PREFIX = "deleted.";

interface Witness {
  readonly id: number;
  /** Null once the file is durable. */
  waiting: Completion[] | null;
}

/** A consumer's folder is `<account>/<stream>/consumers/<consumer>`. */
const accountOf = (consumer: string): string => consumer.split("/").slice(0, -3).join("/");
const pathOf = (account: string, id: number): string => `${account}/${TRASH_PREFIX}witness-${id}`;

export class Witnesses {
  /** The files that changes may refer to. */
  readonly paths = new Set<string>();
  readonly #disk: Disk;
  readonly #host: StorageHost;
  readonly #byAccount = new Map<string, Witness>();
  /** The IDs to use again, although a killed run or a fault may have left their files unsynced. */
  readonly #found = new Map<string, number>();

  constructor(disk: Disk, host: StorageHost) {
    this.#disk = disk;
    this.#host = host;
  }

  /** Whether the witness of a logged change still exists. An unreadable one counts as present. */
  find(consumer: string, id: number): boolean {
    const account = accountOf(consumer);
    try {
      if (this.#disk.size(pathOf(account, id)) < 0) return false;
    } catch {
      // Only a missing file voids the change.
    }
    this.paths.add(pathOf(account, id));
    this.#found.set(account, id);
    return true;
  }

  /** Returns the ID for a new change. `done` runs when its file is durable, possibly at once. */
  provide(consumer: string, done: Completion): number {
    const account = accountOf(consumer);
    const known = this.#byAccount.get(account);
    if (known === undefined) return this.#create(account, done);
    if (known.waiting === null) done(null);
    else known.waiting.push(done);
    return known.id;
  }

  #create(account: string, done: Completion): number {
    const id = this.#found.get(account) ?? 1 + Math.floor(this.#host.random() * 2 ** 48);
    const waiting = [done];
    const witness: Witness = { id, waiting };
    this.#byAccount.set(account, witness);
    this.#found.set(account, id);
    this.paths.add(pathOf(account, id));
    const synced: Completion = (error) =>
      this.#host.defer(() => {
        if (error === null) witness.waiting = null;
        else this.#byAccount.delete(account);
        for (const next of waiting) next(error);
      });
    this.#disk.write(pathOf(account, id), 0, new Uint8Array(), (error) =>
      error === null ? this.#disk.syncFolder(account, synced) : synced(error),
    );
    return id;
  }
}
