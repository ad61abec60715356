/**
 * HOT PATH. Finds the subjects that take the most bytes in one direction of a leaf link, before
 * compression, in bounded memory and time.
 *
 * The first messages of each second are counted exactly. Further ones are sampled by size, at
 * growing distances, so that a busy link pays one subtraction for most messages. A new subject in a
 * full table replaces the cheapest one and inherits its rank (the space-saving algorithm), so the
 * table keeps every subject with more than `1 / MAX_SUBJECTS` of the bytes.
 */
import { isText, latin1, type Latin1 } from "../../bytes/ascii.ts";
import type { Millis } from "../../contract/contract.ts";
import type { Message } from "../message.ts";

const MAX_SUBJECTS = 32;
const MAX_SUBJECT_LENGTH = 256;
const PERIOD: Millis = 1000;
const EXACT_MESSAGES = 256;
/** The distance between samples is the period's bytes so far, divided by this. */
const SAMPLES_PER_STEP = 128;
const MAX_STRIDE = 2 ** 28;
/** The length of `LMSG `. */
const VERB_LENGTH = 5;
/** Reply subjects are used once and may be secret, so each kind is counted under its prefix. */
const REPLY_PREFIXES = ["_INBOX.", "_R_.", "_GR_.", "$JS.ACK."];
const [UNDERSCORE, DOLLAR] = [95, 36];

interface Entry {
  readonly name: Latin1;
  /** For a kind of reply, the name without its `>`. */
  readonly prefix: string | null;
  bytes: number;
  /** `bytes`, plus the rank of the entry that this one replaced. */
  rank: number;
}

/** The last new subject, which all receivers of a message share. */
let lastSubject: Latin1 = "";

export const frameLengthOf = (m: Message): number => m.frameEnd - m.subjectStart + VERB_LENGTH;

export class SubjectCosts {
  /** By the hash of the name, so that a known subject needs no string. */
  #entries: Map<number, Entry> | null = null;
  /** The entry that was charged last. Most devices repeat one subject or one kind of reply. */
  #recent: Entry | null = null;
  /** The bytes until the next sample. */
  #skip = 0;
  /** The bytes that the next sample stands for; 0 while counting is exact. */
  #stride = 0;
  #periodEnd: Millis = -Infinity;
  #periodBytes = 0;
  #samples = 0;
  #random = 1;

  count(m: Message, now: Millis): void {
    this.add(m.bytes, m.subjectStart, m.subjectEnd, frameLengthOf(m), now);
  }

  /** Charges `size` bytes to the subject in `bytes[start, end)`. */
  add(bytes: Uint8Array, start: number, end: number, size: number, now: Millis): void {
    if ((this.#skip -= size) > 0 && now < this.#periodEnd) return;
    let entry = this.#recent;
    if (entry === null || !covers(entry, bytes, start, end))
      this.#recent = entry = this.#entryOf(bytes, start, Math.min(end, start + MAX_SUBJECT_LENGTH));
    const weight = this.#weigh(size, now);
    entry.bytes += weight;
    entry.rank += weight;
  }

  /** The costliest subjects, in descending order. */
  top(count: number): { readonly subject: Latin1; readonly bytes: number }[] {
    return Array.from(this.#entries?.values() ?? [], ({ name, bytes }) => ({
      subject: name,
      bytes,
    }))
      .sort((a, b) => b.bytes - a.bytes)
      .slice(0, count);
  }

  /** Returns the bytes that this sample stands for, and chooses the next one. */
  #weigh(size: number, now: Millis): number {
    if (now >= this.#periodEnd) {
      this.#periodEnd = now + PERIOD;
      this.#periodBytes = this.#samples = this.#stride = 0;
    }
    if (this.#stride === 0) {
      this.#periodBytes += size;
      this.#skip = ++this.#samples < EXACT_MESSAGES ? 0 : this.#nextStride();
      return size;
    }
    let weight = 0;
    while (this.#skip <= 0) {
      weight += this.#stride;
      this.#periodBytes += this.#stride;
      this.#skip += this.#nextStride();
    }
    return weight;
  }

  /** The distances vary, because traffic in a fixed pattern would always show the same subject. */
  #nextStride(): number {
    this.#random = (Math.imul(this.#random, 1_664_525) + 1_013_904_223) | 0;
    const stride = (this.#periodBytes / SAMPLES_PER_STEP) * (1 + this.#random / 2 ** 32);
    return (this.#stride = Math.min(Math.ceil(stride), MAX_STRIDE) | 0);
  }

  #entryOf(bytes: Uint8Array, start: number, end: number): Entry {
    const entries = (this.#entries ??= new Map<number, Entry>());
    const prefix = replyPrefixOf(bytes, start, end);
    const key = hashOf(bytes, start, prefix === null ? end : start + prefix.length);
    const known = entries.get(key);
    if (known !== undefined && covers(known, bytes, start, end)) return known;
    const rank = known?.rank ?? (entries.size < MAX_SUBJECTS ? 0 : evictCheapest(entries));
    const name = prefix === null ? sharedText(bytes, start, end) : (`${prefix}>` as Latin1);
    const entry = { name, prefix, bytes: 0, rank };
    entries.set(key, entry);
    return entry;
  }
}

function covers({ name, prefix }: Entry, bytes: Uint8Array, start: number, end: number): boolean {
  if (prefix === null) return isText(name, bytes, start, end);
  return isText(prefix, bytes, start, Math.min(end, start + prefix.length));
}

function sharedText(bytes: Uint8Array, start: number, end: number): Latin1 {
  if (!isText(lastSubject, bytes, start, end)) lastSubject = latin1(bytes, start, end);
  return lastSubject;
}

function replyPrefixOf(bytes: Uint8Array, start: number, end: number): string | null {
  if (bytes[start] !== UNDERSCORE && bytes[start] !== DOLLAR) return null;
  for (const prefix of REPLY_PREFIXES)
    if (isText(prefix, bytes, start, Math.min(end, start + prefix.length))) return prefix;
  return null;
}

/** FNV-1a, as a small integer. A subject with the hash of another replaces it, like an eviction. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
  return hash >> 1;
}

/** Returns the rank of the evicted entry. */
function evictCheapest(entries: Map<number, Entry>): number {
  let cheapest = 0;
  let least = Infinity;
  // `for … of` would allocate a pair for each entry, and varied subjects evict often.
  entries.forEach(({ rank }, key) => {
    if (rank >= least) return;
    cheapest = key;
    least = rank;
  });
  entries.delete(cheapest);
  return least;
}
