/** HOT PATH. Interns the subjects of a stream, and keeps each one's count and sequence range. */
import { effort, hashBytes, hashStep, latin1 } from "../../core/index.ts";
import type { HashKey, Latin1 } from "../../core/index.ts";
import type { ByteReader } from "../../storage/index.ts";
import type { PatternSet } from "./pattern-set.ts";
import { ERASED, SavedSubjects } from "./saved-subjects.ts";
import { PAGE_SIZE, TokenIndex } from "./token-index.ts";

const INITIAL_CAPACITY = 8;
/** The memory of a subject besides its text: the string's header and its row in the tables. */
export const SUBJECT_OVERHEAD = 64;
const SAVED_OVERHEAD = 16;
/** With more patterns or candidates than this, comparing all subjects of a page is cheaper. */
const MAX_LOOKUPS = PAGE_SIZE / 4;

function isNamed(name: string, bytes: Uint8Array, start: number, end: number): boolean {
  if (name.length !== end - start) return false;
  // Subjects of one stream usually differ near their end.
  for (let i = name.length - 1; i >= 0; i--)
    if (name.charCodeAt(i) !== bytes[start + i]) return false;
  return true;
}

function grown<T extends Int32Array | Float64Array>(from: T, into: T): T {
  into.set(from);
  return into;
}

/** Ids are small positive integers, and are reused. Id 0 stands for no subject. */
export class SubjectTable {
  /** The number of subjects that have messages. */
  size = 0;
  /** The memory that the interned subjects take. */
  bytes = 0;
  readonly names: Latin1[] = [""];
  counts = new Int32Array(INITIAL_CAPACITY);
  firsts = new Float64Array(INITIAL_CAPACITY);
  lasts = new Float64Array(INITIAL_CAPACITY);
  /** The counted bytes of each subject's messages. The store keeps them up to date. */
  sizes = new Float64Array(INITIAL_CAPACITY);
  /** During recovery, the restored ids whose names were erased. */
  readonly erasedIds: number[] = [];

  readonly #key: HashKey;
  #hashes = new Int32Array(INITIAL_CAPACITY);
  #buckets = new Int32Array(INITIAL_CAPACITY);
  /** The next id in the same bucket, or in the free list. */
  #chain = new Int32Array(INITIAL_CAPACITY);
  #free = 0;
  #recent = 0;
  /** The subject that became empty last. It stays interned, because a queue refills it soon. */
  #idle = 0;
  /** Rows that are not counted yet may use an id, so none is freed until `releaseUnused`. */
  #isRecovering = true;
  /** Null while the ids fit into one page. */
  #tokens: TokenIndex | null = null;

  constructor(key: HashKey) {
    this.#key = key;
  }

  /** May return an id whose count is 0. A wrong `likelyHash` costs only time. */
  find(bytes: Uint8Array, start: number, end: number, likelyHash = 0): number {
    let id = likelyHash === 0 ? this.#recent : this.#nextWith(likelyHash, 0);
    if (id !== 0 && isNamed(this.nameOf(id), bytes, start, end)) return (this.#recent = id);
    const hash = hashBytes(this.#key, bytes, start, end);
    id = this.#nextWith(hash, 0);
    while (id !== 0 && !isNamed(this.nameOf(id), bytes, start, end)) id = this.#nextWith(hash, id);
    return (this.#recent = id);
  }

  hashOf(subject: Latin1): number {
    effort.steps += 1 + (subject.length >> 4);
    let hash = this.#key[0] as number;
    for (let i = 0; i < subject.length; i++)
      hash = hashStep(this.#key, hash, subject.charCodeAt(i));
    return hash;
  }

  findText(subject: Latin1): number {
    let id = this.#buckets[this.#bucketOf(this.hashOf(subject))] as number;
    while (id !== 0 && this.names[id] !== subject) id = this.#chain[id] as number;
    return id;
  }

  hasMessages(subject: Latin1): boolean {
    return this.counts[this.findText(subject)] !== 0;
  }

  intern(bytes: Uint8Array, start: number, end: number, likelyHash = 0): number {
    const known = this.find(bytes, start, end, likelyHash);
    if (known !== 0) return known;
    const id = this.#free !== 0 ? this.#free : this.#newId();
    this.#free = this.#chain[id] as number;
    this.#insert(id, bytes, start, end);
    return (this.#recent = id);
  }

  nameOf(id: number): Latin1 {
    return this.names[id] as Latin1;
  }

  /**
   * Visits the matching subjects that have messages, from the id `from` upwards, until the effort
   * counter reaches `until`. Returns the id to continue at, or 0 at the end. The subjects of a filter
   * without wildcards are all visited in one call.
   */
  visit(
    filter: PatternSet | null,
    from: number,
    until: number,
    visit: (id: number) => void,
  ): number {
    if (filter?.isLiteral === true) {
      for (const subject of filter.patterns) {
        const id = this.findText(subject);
        if (this.counts[id] !== 0) visit(id);
      }
      return 0;
    }
    const max = Math.min(MAX_LOOKUPS, until - effort.steps);
    let next = from;
    while (next < this.names.length) {
      const page = Math.floor(next / PAGE_SIZE);
      const end = Math.min((page + 1) * PAGE_SIZE, this.names.length);
      const isNarrow = filter !== null && filter.patterns.length <= max;
      const ids = (isNarrow ? this.#tokens?.candidates(page, filter.hashes, max) : null) ?? null;
      for (let i = 0; ids === null ? next < end : i < ids.length; i++) {
        const id = ids?.[i] ?? next;
        if (id < next) continue;
        if (this.counts[id] !== 0 && (filter?.matches(this.nameOf(id)) ?? true)) visit(id);
        next = id + 1;
        if (++effort.steps >= until) return next;
      }
      next = end;
      if (effort.steps >= until) return next;
    }
    return 0;
  }

  /** Counts a message, which must be the subject's newest. */
  added(id: number, seq: number): void {
    if ((this.counts[id] = (this.counts[id] as number) + 1) === 1) {
      this.firsts[id] = seq;
      this.size++;
    }
    this.lasts[id] = seq;
  }

  resize(id: number, bytes: number): void {
    if (id !== 0) this.sizes[id] = (this.sizes[id] as number) + bytes;
  }

  /** Uncounts a message. The caller corrects the subject's first and last sequence. */
  removed(id: number): void {
    if ((this.counts[id] = (this.counts[id] as number) - 1) > 0) return;
    this.size--;
    if (this.#isRecovering) return;
    if (this.#idle !== id && this.#idle !== 0 && this.counts[this.#idle] === 0) {
      this.#release(this.#idle);
    }
    this.#idle = id;
  }

  /** Frees the ids that have no messages or no name. */
  releaseUnused(): void {
    for (const id of this.erasedIds.splice(0)) {
      if (this.counts[id] !== 0) this.size--;
      this.counts[id] = this.firsts[id] = this.lasts[id] = this.sizes[id] = 0;
      this.#addFree(id);
    }
    for (let id = 1; id < this.names.length; id++) {
      if (this.counts[id] === 0 && this.names[id] !== "") this.#release(id);
    }
    this.#idle = 0;
    this.#isRecovering = false;
  }

  /** About how many bytes `save` produces. */
  get savedBytes(): number {
    return this.bytes - (SUBJECT_OVERHEAD - SAVED_OVERHEAD) * this.size + this.names.length;
  }

  /** Copies the table at once. Its blocks follow `head`, and are encoded later. */
  save(head: Uint8Array): { blocks: Iterable<Uint8Array>; saved: SavedSubjects } {
    const columns = [this.counts, this.firsts, this.lasts, this.sizes];
    const copies = columns.map((column) => column.slice(0, this.names.length));
    const saved = new SavedSubjects(this, this.#hashes.slice(0, this.names.length));
    return { blocks: saved.encode(head, this.names.slice(), copies), saved };
  }

  /** Adds the subjects of the saved blocks, with the ids that they had. Version 2 has no flag in a name's length. */
  restore(blocks: readonly ByteReader[], isVersion2: boolean): SavedSubjects {
    const ends = blocks.map((block) => {
      while (block.remaining > 0) this.#restoreNext(block, isVersion2);
      return this.names.length;
    });
    return new SavedSubjects(this, this.#hashes.slice(0, this.names.length), ends);
  }

  #restoreNext(saved: ByteReader, isVersion2: boolean): void {
    const id = this.#newId();
    if ((this.counts[id] = saved.varint()) === 0) return this.#addFree(id);
    this.firsts[id] = saved.varint();
    this.lasts[id] = saved.varint();
    this.sizes[id] = saved.varint();
    const length = saved.varint() << (isVersion2 ? 1 : 0);
    const start = saved.at;
    saved.at += length >> 1;
    if (saved.remaining < 0) throw new Error("a subject's name exceeds its block");
    if ((length & ERASED) === 0) this.#insert(id, saved.bytes, start, saved.at);
    // The start removes the messages of an erased name.
    else if (saved.bytes.subarray(start, saved.at).every((byte) => byte === 0))
      this.erasedIds.push(id);
    else throw new Error("an erased subject has a name");
    this.size++;
  }

  #addFree(id: number): void {
    this.#chain[id] = this.#free;
    this.#free = id;
  }

  #bucketOf(hash: number): number {
    return (hash ^ (hash >>> 15)) & (this.#buckets.length - 1);
  }

  /** The next id with this hash, or the first one if `after` is 0. */
  #nextWith(hash: number, after: number): number {
    let id = (after === 0 ? this.#buckets[this.#bucketOf(hash)] : this.#chain[after]) as number;
    while (id !== 0 && this.#hashes[id] !== hash) id = this.#chain[id] as number;
    return id;
  }

  #insert(id: number, bytes: Uint8Array, start: number, end: number): void {
    this.names[id] = latin1(bytes, start, end);
    this.#hashes[id] = hashBytes(this.#key, bytes, start, end);
    this.#link(id);
    this.bytes += SUBJECT_OVERHEAD + end - start;
    if (this.#tokens !== null) this.#tokens.add(id, this.nameOf(id));
    else if (id >= PAGE_SIZE) this.#indexTokens();
  }

  #indexTokens(): void {
    this.#tokens = new TokenIndex(this.#key);
    for (const [id, name] of this.names.entries()) if (name !== "") this.#tokens.add(id, name);
  }

  #link(id: number): void {
    const bucket = this.#bucketOf(this.#hashes[id] as number);
    this.#chain[id] = this.#buckets[bucket] as number;
    this.#buckets[bucket] = id;
  }

  #release(id: number): void {
    const bucket = this.#bucketOf(this.#hashes[id] as number);
    const after = this.#chain[id] as number;
    let before = this.#buckets[bucket] as number;
    if (before === id) this.#buckets[bucket] = after;
    else {
      while (this.#chain[before] !== id) before = this.#chain[before] as number;
      this.#chain[before] = after;
    }
    this.#tokens?.delete(id, this.nameOf(id));
    this.bytes -= SUBJECT_OVERHEAD + this.nameOf(id).length;
    this.names[id] = "";
    this.#addFree(id);
    if (this.#recent === id) this.#recent = 0;
  }

  #newId(): number {
    if (this.names.length === this.counts.length) {
      const capacity = 2 * this.counts.length;
      this.counts = grown(this.counts, new Int32Array(capacity));
      this.firsts = grown(this.firsts, new Float64Array(capacity));
      this.lasts = grown(this.lasts, new Float64Array(capacity));
      this.sizes = grown(this.sizes, new Float64Array(capacity));
      this.#hashes = grown(this.#hashes, new Int32Array(capacity));
      this.#chain = grown(this.#chain, new Int32Array(capacity));
      this.#buckets = new Int32Array(capacity);
      for (let id = 1; id < this.names.length; id++) if (this.names[id] !== "") this.#link(id);
    }
    return this.names.push("") - 1;
  }
}
