/**
 * Caches routing results by the bytes of the published subject, without making a string (HOT PATH).
 *
 * The table uses open addressing and compares bytes. Probing is limited to a fixed number of steps.
 * Each hash has at most one record, and a record that finds no free slot replaces another.
 *
 * Two generations limit its size. When the budget is exceeded, the old generation is dropped and
 * the young one becomes old. A hit in the old generation is copied to the young one, so active
 * subjects survive. A large cache admits a subject only on its second use, because most subjects
 * that appear once, such as reply subjects, never return.
 *
 * Subscription changes do not clear the cache. A literal subject invalidates its own entry. A
 * wildcard pattern goes into a short change log, which is checked at a subject's next lookup.
 */
import { type Latin1, latin1Bytes } from "../bytes/ascii.ts";
import type { EvictableCache, CacheShare } from "./cache-budget.ts";
import { hashBytes, type HashKey } from "./hash.ts";
import { hasWildcard, matchesBytes } from "./subject.ts";

/** A cached value that can report its memory use. */
export interface Sized {
  /** The bytes that the value adds to a generation. Parts shared with other values count once. */
  sizeIn(generation: object): number;
}

/** A subject in `bytes[subjectStart, subjectEnd)`, with its hash from `hashBytes`. */
export interface SubjectBytes {
  readonly hash: number;
  readonly bytes: Uint8Array;
  readonly subjectStart: number;
  readonly subjectEnd: number;
}

const CHANGE_LOG = 64;
/** The longest pattern in the change log, which the memory budget does not count. */
const MAX_LOGGED = 96;
const FIRST_SLOTS = 64;
const FIRST_WORDS = 128;
/** The probe limit. Tables are at most half full, so only crafted subjects reach it. */
const MAX_STEPS = 64;
/** A slot holds the hash and the record's offset. Offset 0 marks a free slot. */
const SLOT_WORDS = 2;
/** A record starts with its value's index, the version it is valid for, and the subject length. */
const HEAD_WORDS = 3;
/** The memory of a record, its slots and its value reference, excluding the subject. */
const RECORD_BYTES = 48;
/** Above this many entries, a subject is admitted only on its second use. */
const MAX_UNFILTERED = 8192;
/** A version must fit in a signed 32-bit word. */
const MAX_VERSION = 0x7fffffff;
/** The shared, read-only empty table, so that an idle account allocates none. */
const NOTHING = new Int32Array(SLOT_WORDS);

/**
 * One generation of the cache. With many subjects, memory latency dominates a lookup, so it reads
 * just two compact typed arrays and uses no object per subject.
 */
class Generation<V> {
  /** Identifies the generation without keeping its tables in memory. */
  readonly id: object = {};
  count = 0;
  weight = 0;
  #slots = NOTHING;
  #mask = 0;
  /** The records in insertion order. `#bytes` is a byte view of the same memory. */
  #words = NOTHING;
  #bytes = new Uint8Array(NOTHING.buffer);
  #used = 1;
  readonly #values: (V | null)[] = [];

  /** Returns the offset of the subject's record, or 0 if there is none. */
  find({ hash, bytes, subjectStart, subjectEnd }: SubjectBytes): number {
    const slots = this.#slots;
    const mask = this.#mask;
    let slot = (hash ^ (hash >>> 15)) & mask;
    for (let steps = 0; steps < MAX_STEPS; steps++) {
      const at = slots[slot * SLOT_WORDS + 1] as number;
      if (at === 0) return 0;
      if (slots[slot * SLOT_WORDS] === hash) {
        if (this.#words[at + 2] !== subjectEnd - subjectStart) return 0;
        const known = this.#bytes;
        let a = (at + HEAD_WORDS) * 4;
        let b = subjectStart;
        while (b < subjectEnd && known[a] === bytes[b]) {
          a++;
          b++;
        }
        return b === subjectEnd ? at : 0;
      }
      slot = (slot + 1) & mask;
    }
    return 0;
  }

  valueAt(record: number): V | null {
    return this.#values[this.#words[record] as number] as V | null;
  }

  versionAt(record: number): number {
    return this.#words[record + 1] as number;
  }

  put(record: number, value: V | null, version: number): void {
    this.#values[this.#words[record] as number] = value;
    this.#words[record + 1] = version;
  }

  /** Adds a record and returns its offset. */
  add({ hash, bytes, subjectStart, subjectEnd }: SubjectBytes): number {
    if (this.count * 2 >= this.#mask) this.#widen();
    const length = subjectEnd - subjectStart;
    const at = this.#used;
    this.#used += HEAD_WORDS + Math.ceil(length / 4);
    if (this.#used > this.#words.length) this.#lengthen();
    this.#words[at] = this.#values.push(null) - 1;
    this.#words[at + 2] = length;
    const known = this.#bytes;
    for (let a = (at + HEAD_WORDS) * 4, b = subjectStart; b < subjectEnd; a++, b++)
      known[a] = bytes[b] as number;
    if (place(this.#slots, this.#mask, hash, at)) this.count++;
    return at;
  }

  #widen(): void {
    const slots = this.#slots;
    const wider = new Int32Array(Math.max(FIRST_SLOTS * SLOT_WORDS, slots.length * 2));
    const mask = wider.length / SLOT_WORDS - 1;
    for (let i = 0; i < slots.length; i += SLOT_WORDS)
      if (slots[i + 1] !== 0) place(wider, mask, slots[i] as number, slots[i + 1] as number);
    this.#slots = wider;
    this.#mask = mask;
  }

  #lengthen(): void {
    const words = new Int32Array(Math.max(FIRST_WORDS, this.#used * 2));
    words.set(this.#words);
    this.#words = words;
    this.#bytes = new Uint8Array(words.buffer);
  }
}

/** Puts a record in a slot. Returns false if it replaced one (same hash, or no free slot found). */
function place(slots: Int32Array, mask: number, hash: number, record: number): boolean {
  const home = (hash ^ (hash >>> 15)) & mask;
  let slot = home;
  let steps = 0;
  while (
    steps < MAX_STEPS &&
    slots[slot * SLOT_WORDS + 1] !== 0 &&
    slots[slot * SLOT_WORDS] !== hash
  ) {
    slot = (slot + 1) & mask;
    steps++;
  }
  if (steps === MAX_STEPS) slot = home;
  const isFree = slots[slot * SLOT_WORDS + 1] === 0;
  slots[slot * SLOT_WORDS] = hash;
  slots[slot * SLOT_WORDS + 1] = record;
  return isFree;
}

export class MatchCache<V extends Sized> implements EvictableCache {
  /**
   * A token that is replaced at the first change after `keepState`, to invalidate saved lookups.
   */
  state: object = {};
  #isKept = false;
  misses = 0;
  readonly #key: HashKey;
  readonly #share: CacheShare;
  #young = new Generation<V>();
  #old: Generation<V> | null = null;
  /** The number of wildcard changes so far. `#changes` is a ring of the latest patterns. */
  #version = 0;
  #changes: Uint8Array[] = [];
  /** Separates this cache's subjects from those of other caches in the shared `SeenOnce` filter. */
  #salt: number;

  constructor(key: HashKey, share: CacheShare) {
    this.#key = key;
    this.#share = share;
    this.#salt = share.seen.newSalt();
  }

  /** Returns the state token, which the caller compares with `state` to detect later changes. */
  keepState(): object {
    this.#isKept = true;
    return this.state;
  }

  #changed(): void {
    if (!this.#isKept) return;
    this.state = {};
    this.#isKept = false;
  }

  get count(): number {
    return this.#young.count + (this.#old?.count ?? 0);
  }

  get weight(): number {
    return this.#young.weight + (this.#old?.weight ?? 0);
  }

  get youngWeight(): number {
    return this.#young.weight;
  }

  /** Returns the cached value, or null if it is missing or stale. */
  get(subject: SubjectBytes): V | null {
    const young = this.#young;
    const record = young.find(subject);
    if (record === 0) return this.#getOld(subject);
    const version = young.versionAt(record);
    if (version !== this.#version) {
      if (!this.#isValid(version, subject)) return null;
      young.put(record, young.valueAt(record), this.#version);
    }
    return young.valueAt(record);
  }

  /** Caches a value. Returns false if the subject is not admitted until its second use. */
  set(subject: SubjectBytes, value: V): boolean {
    const young = this.#young;
    let record = young.find(subject);
    let weight = 0;
    if (record === 0) {
      if (this.count >= MAX_UNFILTERED && !this.#share.seen.testAndAdd(subject.hash ^ this.#salt))
        return false;
      record = young.add(subject);
      weight = RECORD_BYTES + subject.subjectEnd - subject.subjectStart;
    }
    young.put(record, value, this.#version);
    this.grow(weight + value.sizeIn(young.id));
    return true;
  }

  /** Accounts for a cached value that grew by `bytes`. */
  grow(bytes: number): void {
    if (bytes === 0) return;
    this.#young.weight += bytes;
    this.#share.grew(this, bytes);
  }

  /** Invalidates the entries of all subjects that match `pattern`. */
  forget(pattern: Latin1): void {
    this.#changed();
    if (this.count === 0) return;
    if (hasWildcard(pattern)) {
      if (this.#version === MAX_VERSION) this.clear();
      this.#version++;
      this.#changes[this.#version % CHANGE_LOG] = latin1Bytes(shortened(pattern));
      // The old generation is now older than the change log, so it only keeps stale values alive.
      if (this.#version % (CHANGE_LOG + 1) === 0) this.#share.shrank(this, this.age());
      return;
    }
    const bytes = latin1Bytes(pattern);
    const hash = hashBytes(this.#key, bytes, 0, bytes.length);
    const subject = { hash, bytes, subjectStart: 0, subjectEnd: bytes.length };
    for (const generation of [this.#young, this.#old]) {
      const record = generation?.find(subject) ?? 0;
      if (record !== 0) generation?.put(record, null, this.#version);
    }
  }

  age(): number {
    const dropped = this.#old?.weight ?? 0;
    this.#old = this.#young.weight === 0 ? null : this.#young;
    this.#young = new Generation();
    return dropped;
  }

  clear(): void {
    this.#changed();
    const dropped = this.age() + this.age();
    this.#share.shrank(this, dropped);
    this.#version = 0;
    this.#changes = [];
    this.#salt = this.#share.seen.newSalt();
  }

  #getOld(subject: SubjectBytes): V | null {
    const old = this.#old;
    const record = old?.find(subject) ?? 0;
    if (old === null || record === 0) {
      this.misses++;
      return null;
    }
    const value = old.valueAt(record);
    if (value === null || !this.#isValid(old.versionAt(record), subject)) return null;
    const young = this.#young;
    young.put(young.add(subject), value, this.#version);
    const length = subject.subjectEnd - subject.subjectStart;
    this.grow(RECORD_BYTES + length + value.sizeIn(young.id));
    return value;
  }

  /** Whether no pattern that changed after `version` matches the subject. */
  #isValid(version: number, { bytes, subjectStart, subjectEnd }: SubjectBytes): boolean {
    if (this.#version - version > CHANGE_LOG) return false;
    for (let v = version + 1; v <= this.#version; v++) {
      const pattern = this.#changes[v % CHANGE_LOG] as Uint8Array;
      if (matchesBytes(pattern, bytes, subjectStart, subjectEnd)) return false;
    }
    return true;
  }
}

/** Shortens a long pattern to one that matches a superset of its subjects. */
function shortened(pattern: Latin1): Latin1 {
  if (pattern.length <= MAX_LOGGED) return pattern;
  return `${pattern.slice(0, pattern.lastIndexOf(".", MAX_LOGGED - 2) + 1)}>` as Latin1;
}
