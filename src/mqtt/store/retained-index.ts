/** The topics of an account that have a retained message, and a limited cache of the messages. */
import { type Latin1, type MemoryShare, SubjectTree } from "../../core/index.ts";
import { ITEM_BYTES, type Store } from "./store.ts";

/** The messages that one account keeps in memory. Others are read from the stream when needed. */
const MAX_CACHED_BYTES = 32 * 1024 * 1024;
/** An entry and its part of the tree, without their texts. */
const ENTRY_BYTES = 384;

export interface RetainedMessage {
  readonly header: string;
  readonly payload: Uint8Array;
}

export interface RetainedEntry {
  readonly subject: Latin1;
  readonly qos: number;
  /** Infinity while this server's write is not confirmed. */
  seq: number;
  /** The user that published it here, or "". */
  readonly author: string;
  readonly isCleared: boolean;
  /** When the message expires on the engine's clock, or 0. */
  readonly expires: number;
  cached: RetainedMessage | null;
  /** The number of the feed that last delivered it. Infinity if it is in memory only. */
  generation: number;
}

/** The tree holds up to two more copies of a subject, in a branch and in its keys. */
const sizeOf = ({ subject, author }: RetainedEntry): number =>
  ENTRY_BYTES + 3 * subject.length + author.length;

const cachedSizeOf = ({ cached }: RetainedEntry): number =>
  cached === null ? 0 : ITEM_BYTES + cached.header.length + cached.payload.length;

export class RetainedIndex {
  readonly #store: Store;
  readonly #entries = new SubjectTree<RetainedEntry>();
  readonly #memory: MemoryShare;
  readonly #cache: MemoryShare;

  constructor(store: Store) {
    this.#store = store;
    this.#memory = store.memoryShare();
    this.#cache = store.memoryShare();
  }

  get(subject: string): RetainedEntry | undefined {
    return this.#entries.get(subject);
  }

  /** See `SubjectTree.match`. */
  match(pattern: string): Iterable<RetainedEntry | null> {
    return this.#entries.match(pattern);
  }

  /**
   * Whether a new topic fits. One that is stored already may use the whole budget, so that the other
   * users of the budget cannot hide it after a restart.
   */
  admits(entry: RetainedEntry, isStored: boolean): boolean {
    const { limit } = this.#store.context.engine.limits.features;
    const size = sizeOf(entry);
    return (isStored && this.#memory.used + size <= limit) || this.#memory.admits(size);
  }

  /** Adds or replaces an entry. It loses its message if the cache has no room. */
  set(entry: RetainedEntry): void {
    const known = this.#entries.get(entry.subject);
    if (known !== undefined) this.#release(known);
    const size = cachedSizeOf(entry);
    // The cache takes at most half of the free memory, because its messages can be read again.
    const total = this.#cache.used + size;
    if (total <= MAX_CACHED_BYTES && this.#cache.fits(total + size)) this.#cache.charge(size);
    else entry.cached = null;
    this.#memory.charge(sizeOf(entry));
    this.#entries.set(entry);
  }

  /** Does nothing if the entry has been replaced. */
  remove(entry: RetainedEntry): void {
    if (this.#entries.get(entry.subject) !== entry) return;
    this.#entries.delete(entry.subject);
    this.#release(entry);
  }

  #release(entry: RetainedEntry): void {
    this.#memory.release(sizeOf(entry));
    this.#cache.release(cachedSizeOf(entry));
    entry.cached = null;
  }
}
