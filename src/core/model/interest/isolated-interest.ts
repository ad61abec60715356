/**
 * The interest entries that isolated leaf links may get or have got. A fleet's hub has some for each
 * device, so they are indexed by subject, and a login visits only those that its allow list overlaps.
 * The links are indexed too, so that a changed entry visits only those whose list it overlaps.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import { Sublist } from "../../subject/sublist.ts";
import { parseRule } from "../link/permissions.ts";

/** Up to this many entries are visited without an index. */
export const FEW_ENTRIES = 64;
/** Bounds the index's memory for an entry. A consumer's name is at most the sixth token of its acknowledgements. */
const INDEXED_TOKENS = 6;

/**
 * A link with a longer allow list is checked against every entry. Links share equal permissions,
 * but each has its own place in the index, whose memory no limit counts.
 */
const MAX_INDEXED_RULES = 32;
/** A search may take this many steps for each link. Beyond that, checking every link is cheaper. */
const STEPS_PER_SLOT = 4;
const EVERYTHING = [">" as Latin1];

/** A pattern that covers the subject. Its leading wildcard makes the sublist store it token by token. */
function indexKey(subject: Latin1): Latin1 {
  const tokens = subject.split(".", INDEXED_TOKENS + 1);
  return `*.${tokens.fill(">", INDEXED_TOKENS).join(".")}` as Latin1;
}

export class IsolatedInterest<Entry extends { readonly subject: Latin1 }> {
  /** The value says whether the entry is in the index. */
  readonly #entries = new Map<Entry, boolean>();
  #index: Sublist<Entry> | null = null;
  /**
   * The entries from before the index, which all waiting links index together. This is a copy,
   * because a paused iterator would keep alive every table that its Map has outgrown.
   */
  #unindexed: Entry[] = [];

  has(entry: Entry): boolean {
    return this.#entries.has(entry);
  }

  values(): IterableIterator<Entry> {
    return this.#entries.keys();
  }

  add(entry: Entry): void {
    if (this.#entries.get(entry) === true) return;
    this.#index?.insert(indexKey(entry.subject), entry);
    this.#entries.set(entry, this.#index !== null);
  }

  delete(entry: Entry): void {
    if (this.#entries.get(entry) === true) this.#index?.remove(indexKey(entry.subject), entry);
    this.#entries.delete(entry);
  }

  /**
   * Yields at least the entries that overlap a pattern, some of them repeatedly, and null where the
   * caller may pause.
   */
  *overlapping(patterns: Iterable<Latin1>): Generator<Entry | null> {
    if (this.#index === null && this.#entries.size > FEW_ENTRIES) {
      this.#index = new Sublist();
      this.#unindexed = [...this.values()];
    }
    for (let entry = this.#unindexed.pop(); entry !== undefined; entry = this.#unindexed.pop()) {
      if (this.has(entry)) this.add(entry);
      yield null;
    }
    if (this.#index === null || !(yield* search(this.#index, patterns))) yield* this.values();
  }
}

/**
 * The slots of leaf links by their allow lists. A cluster announces a few subjects for each device
 * whenever a consumer starts, and each of those concerns only one link.
 */
export class SlotsByAllowList {
  readonly #index = new Sublist<number>();
  readonly #keys = new Map<number, readonly Latin1[]>();

  /** An empty list allows every subject. */
  set(slot: number, allow: readonly string[]): void {
    this.delete(slot);
    const isIndexed = allow.length > 0 && allow.length <= MAX_INDEXED_RULES;
    const subjects = isIndexed ? allow.map((rule) => parseRule(rule).subject) : EVERYTHING;
    const keys = [...new Set(subjects.map(indexKey))];
    for (const key of keys) this.#index.insert(key, slot);
    this.#keys.set(slot, keys);
  }

  delete(slot: number): void {
    for (const key of this.#keys.get(slot) ?? []) this.#index.remove(key, slot);
    this.#keys.delete(slot);
  }

  /** At least the slots whose list overlaps the subject. Null if it is cheaper to check them all. */
  overlapping(subject: Latin1): Set<number> | null {
    const slots = new Set<number>();
    let stepsLeft = STEPS_PER_SLOT * this.#keys.size;
    for (const slot of this.#index.overlapping(indexKey(subject))) {
      if (--stepsLeft < 0) return null;
      if (slot !== null) slots.add(slot);
    }
    return slots;
  }
}

/** Returns false once the search has cost as much as a visit of all entries, as wide patterns do. */
function* search<Entry>(
  index: Sublist<Entry>,
  patterns: Iterable<Latin1>,
): Generator<Entry | null, boolean> {
  let stepsLeft = index.count;
  for (const pattern of patterns) {
    for (const found of index.overlapping(indexKey(pattern))) {
      if (--stepsLeft < 0) return false;
      yield found;
    }
  }
  return true;
}
