/**
 * HOT PATH. Message ids in the order of their arrival, each with its sequence and time. No publisher
 * has chosen an id that a spool has generated, so such an id counts only together with its subject.
 */
import {
  effort,
  type HashKey,
  hashBytes,
  hashStep,
  latin1,
  type Latin1,
  latin1Bytes,
  sha256,
} from "../../../core/index.ts";
import type { MessageView } from "../../store/index.ts";
import { sequenceOf } from "../spool-ids/spool-ids.ts";
import { PositionTable } from "./position-table.ts";

/** A longer id is kept as its SHA-256 digest. */
const MAX_PLAIN_LENGTH = 256;
/** An estimate for an id besides its text: the string's header, a table slot and four list slots. */
const ID_OVERHEAD = 96;
/** Growing one table or list of millions of ids would block the thread, so both are split. */
const LARGE_WINDOW: Layout = { tableBits: 6, chunkBits: 12 };
/** For a stream that has thousands of windows, most of them with few ids. */
export const SMALL_WINDOW: Layout = { tableBits: 2, chunkBits: 7 };
/** Positions wrap around, so that they stay small integers. */
const POSITION_MASK = 2 ** 30 - 1;

interface Layout {
  readonly tableBits: number;
  readonly chunkBits: number;
}

interface Chunk {
  readonly keys: string[];
  /** A keyed hash of the subject, or 0 if the id counts for all subjects. */
  readonly scopes: number[];
  readonly seqs: number[];
  readonly times: number[];
}

/** A message's id is looked up and then added, which should cost one digest. */
let lastDigest = { id: "", key: "" };

/** The form in which an id is kept. It can stand for the id. */
export function keyOf(id: Latin1): string {
  if (id.length <= MAX_PLAIN_LENGTH) return id;
  if (id !== lastDigest.id) {
    effort.steps += id.length >> 1;
    // No header value starts with a space.
    lastDigest = { id, key: ` ${latin1(sha256(latin1Bytes(id)), 0, 32)}` };
  }
  return lastDigest.key;
}

function hashOf(hashKey: HashKey, text: string): number {
  effort.steps += text.length >> 4;
  let hash = text.length;
  for (let i = 0; i < text.length; i++)
    hash = hashStep(hashKey, hash ^ (hash >>> 15), text.charCodeAt(i));
  return hash ^ (hash >>> 15);
}

export const newHashKey = (random: () => number): HashKey =>
  Int32Array.from({ length: 256 }, () => random() * 2 ** 32);

export class IdWindow {
  size = 0;
  bytes = 0;
  /** The entry that the last successful `find` or `findOldest` has found. */
  seq = 0;
  time = 0;
  readonly #positions: (PositionTable | undefined)[] = [];
  readonly #tableShift: number;
  readonly #chunkBits: number;
  readonly #chunkMask: number;
  /** A source of random numbers becomes a key on first use, because many streams get no ids. */
  #hashKey: HashKey | (() => number);
  /** The last key that was hashed. */
  #key: string | null = null;
  #keyHash = 0;
  /** That of the last key together with its scope. */
  #hash = 0;
  readonly #chunks: Chunk[] = [];
  /** The position of the first chunk, and the index in it of the oldest id. */
  #base = 0;
  #head = 0;

  constructor(hashKey: HashKey | (() => number), { tableBits, chunkBits }: Layout = LARGE_WINDOW) {
    this.#hashKey = hashKey;
    this.#tableShift = 32 - tableBits;
    this.#chunkBits = chunkBits;
    this.#chunkMask = (1 << chunkBits) - 1;
  }

  find(id: Latin1, view: MessageView): boolean {
    const index = this.#indexOf(keyOf(id), this.#scopeOf(id, view));
    return index >= 0 && this.#read(index);
  }

  findOldest(): boolean {
    return this.size > 0 && this.#read(this.#head);
  }

  add(id: Latin1, view: MessageView): void {
    const key = keyOf(id);
    const scope = this.#scopeOf(id, view);
    if (this.#indexOf(key, scope) >= 0) this.#table.removeFound();
    const index = this.#head + this.size++;
    const chunk = (this.#chunks[index >> this.#chunkBits] ??= {
      keys: [],
      scopes: [],
      seqs: [],
      times: [],
    });
    this.#table.add(this.#hash, (this.#base + index) & POSITION_MASK);
    chunk.keys.push(key);
    chunk.scopes.push(scope);
    chunk.seqs.push(view.seq);
    chunk.times.push(view.time);
    this.bytes += ID_OVERHEAD + key.length;
  }

  /** The window must not be empty. */
  evictOldest(): void {
    const { keys, scopes } = this.#chunks[0] as Chunk;
    const key = keys[this.#head] as string;
    // The id may have been used again since it left the window.
    if (this.#indexOf(key, scopes[this.#head] as number) === this.#head) this.#table.removeFound();
    keys[this.#head++] = "";
    this.bytes -= ID_OVERHEAD + key.length;
    effort.steps += 4;
    if (--this.size === 0) this.#positions.length = 0;
    else if (this.#head <= this.#chunkMask) return;
    this.#chunks.shift();
    this.#base = (this.#base + this.#chunkMask + 1) & POSITION_MASK;
    this.#head = 0;
  }

  /** The table of the last key. */
  get #table(): PositionTable {
    return (this.#positions[this.#hash >>> this.#tableShift] ??= new PositionTable());
  }

  get #seed(): HashKey {
    if (typeof this.#hashKey === "function") this.#hashKey = newHashKey(this.#hashKey);
    return this.#hashKey;
  }

  #scopeOf(id: Latin1, view: MessageView): number {
    if (sequenceOf(id) === 0) return 0;
    return hashBytes(this.#seed, view.subjectBytes, view.subjectStart, view.subjectEnd);
  }

  /** The index of a key in the chunks, or -1. */
  #indexOf(key: string, scope: number): number {
    if (key !== this.#key) this.#keyHash = hashOf(this.#seed, (this.#key = key));
    this.#hash = this.#keyHash ^ scope;
    const table = this.#table;
    for (let position = table.first(this.#hash); position >= 0; position = table.next(this.#hash)) {
      const index = (position - this.#base) & POSITION_MASK;
      const { keys, scopes } = this.#chunks[index >> this.#chunkBits] as Chunk;
      const at = index & this.#chunkMask;
      if (keys[at] === key && scopes[at] === scope) return index;
    }
    return -1;
  }

  #read(index: number): true {
    const { seqs, times } = this.#chunks[index >> this.#chunkBits] as Chunk;
    this.seq = seqs[index & this.#chunkMask] as number;
    this.time = times[index & this.#chunkMask] as number;
    return true;
  }
}
