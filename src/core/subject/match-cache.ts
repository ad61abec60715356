/**
 * HOT PATH (bench rows with 1, 1,000 and 100,000 subjects). From the bytes of a published subject to what was worked
 * out for it, without making a string.
 *
 * Open addressing, checked by comparing bytes. A look-up ends after a fixed number of steps, whatever the hash: one
 * record may stand for a hash, and one that finds no free slot in reach takes another's place.
 *
 * Two generations bound it: when the budget says so, the young one becomes the old one and the old one is dropped,
 * so that a hundred thousand live subjects do not thrash it and what is not used fades away. A hit in the old
 * generation is copied to the young one. In a large cache a subject gets its record when it comes the second time:
 * most of those that come once, as reply subjects do, never come again.
 *
 * It stays right through churn without being emptied: a change of a literal subject drops that one value; a change of
 * a wildcard goes into a short log that is read when a subject is next looked up.
 */
import { type Latin1, latin1Bytes } from "../bytes/ascii.ts";
import type { Ageing, CacheShare } from "./cache-budget.ts";
import { hashBytes, type HashKey } from "./hash.ts";
import { hasWildcard, matchesBytes } from "./subject.ts";

/** What a cache holds. */
export interface Sized {
  /** The bytes that it adds to a generation; what others in there hold as well counts once. */
  weigh(generation: object): number;
}

/** A subject where it stands: in `bytes[subjectStart, subjectEnd)`. `hash` is that of `hashBytes`. */
export interface SubjectBytes {
  readonly hash: number;
  readonly bytes: Uint8Array;
  readonly subjectStart: number;
  readonly subjectEnd: number;
}

const CHANGE_LOG = 64;
/** The log is not weighed, so what stands in it is short. */
const MAX_LOGGED = 96;
const FIRST_SLOTS = 64;
const FIRST_WORDS = 128;
/** Tables are half full at most: honest subjects practically never need so many steps. */
const MAX_STEPS = 64;
/** Of a slot: the hash, and where its record begins. A record never begins at 0, which stands for a free slot. */
const SLOT_WORDS = 2;
/** Of a record before its subject: the number of its value, the version up to which that is right, the length. */
const HEAD_WORDS = 3;
/** A record with its slots and its place among the values, without its subject. */
const RECORD_BYTES = 48;
/** From so many subjects on, a new one must come twice. */
const ADMITS_ALL = 8192;
/** Versions stand in a word. */
const MAX_VERSION = 0x7fffffff;
/** Never written: an account that nobody publishes in keeps no table. */
const NOTHING = new Int32Array(SLOT_WORDS);

/**
 * Among a hundred thousand subjects a look-up is nothing but waits for memory. So it reads two places, and what they
 * stand in is small: no object is made for a subject.
 */
class Generation<V> {
  /** Stands for it in what may outlive it. */
  readonly id: object = {};
  count = 0;
  weight = 0;
  #slots = NOTHING;
  #mask = 0;
  /** Records in the order in which their subjects came, and the same memory as bytes. */
  #words = NOTHING;
  #bytes = new Uint8Array(NOTHING.buffer);
  #used = 1;
  readonly #values: (V | null)[] = [];

  /** Where the subject's record begins; 0: there is none. */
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

  /** Makes a record; returns where it begins. */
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

/** False: it took another's place, that of its hash or the first where it looked. */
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

export class MatchCache<V extends Sized> implements Ageing {
  /** Another one after every change since it was kept: what was looked up before may not be right any more. */
  state: object = {};
  #isKept = false;
  misses = 0;
  readonly #key: HashKey;
  readonly #share: CacheShare;
  #young = new Generation<V>();
  #old: Generation<V> | null = null;
  /** How many patterns with wildcards changed, and the last of them. */
  #version = 0;
  #changes: Uint8Array[] = [];
  /** Tells its subjects from those of other caches among all that came once. */
  #salt: number;

  constructor(key: HashKey, share: CacheShare) {
    this.#key = key;
    this.#share = share;
    this.#salt = share.seen.newSalt();
  }

  /** The state, for whoever compares it later. */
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

  /** What is known for a subject, as long as it is right. */
  get(subject: SubjectBytes): V | null {
    const young = this.#young;
    const record = young.find(subject);
    if (record === 0) return this.#getOld(subject);
    const version = young.versionAt(record);
    if (version !== this.#version) {
      if (!this.#isRight(version, subject)) return null;
      young.put(record, young.valueAt(record), this.#version);
    }
    return young.valueAt(record);
  }

  /** Keeps a subject's value; false where the subject has yet to come again. */
  set(subject: SubjectBytes, value: V): boolean {
    const young = this.#young;
    let record = young.find(subject);
    let weight = 0;
    if (record === 0) {
      if (this.count >= ADMITS_ALL && !this.#share.seen.cameBefore(subject.hash ^ this.#salt))
        return false;
      record = young.add(subject);
      weight = RECORD_BYTES + subject.subjectEnd - subject.subjectStart;
    }
    young.put(record, value, this.#version);
    this.grow(weight + value.weigh(young.id));
    return true;
  }

  /** A value that is held holds so many bytes more. */
  grow(bytes: number): void {
    if (bytes === 0) return;
    this.#young.weight += bytes;
    this.#share.grew(this, bytes);
  }

  /** The values of all subjects that match this one are not right any more. */
  forget(pattern: Latin1): void {
    this.#changed();
    if (this.count === 0) return;
    if (hasWildcard(pattern)) {
      if (this.#version === MAX_VERSION) this.clear();
      this.#version++;
      this.#changes[this.#version % CHANGE_LOG] = latin1Bytes(shortened(pattern));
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
    if (value === null || !this.#isRight(old.versionAt(record), subject)) return null;
    const young = this.#young;
    young.put(young.add(subject), value, this.#version);
    const length = subject.subjectEnd - subject.subjectStart;
    this.grow(RECORD_BYTES + length + value.weigh(young.id));
    return value;
  }

  /** Whether no pattern that changed after `version` matches the subject. */
  #isRight(version: number, { bytes, subjectStart, subjectEnd }: SubjectBytes): boolean {
    if (this.#version - version > CHANGE_LOG) return false;
    for (let v = version + 1; v <= this.#version; v++) {
      const pattern = this.#changes[v % CHANGE_LOG] as Uint8Array;
      if (matchesBytes(pattern, bytes, subjectStart, subjectEnd)) return false;
    }
    return true;
  }
}

/** A pattern that matches as much or more. */
function shortened(pattern: Latin1): Latin1 {
  if (pattern.length <= MAX_LOGGED) return pattern;
  return `${pattern.slice(0, pattern.lastIndexOf(".", MAX_LOGGED - 2) + 1)}>` as Latin1;
}
