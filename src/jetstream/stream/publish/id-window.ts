/** HOT PATH. Message ids in the order of their arrival, each with its sequence and time. */
import { effort, hashText, latin1, type Latin1, latin1Bytes, sha256 } from "../../../core/index.ts";

/** A longer id is kept as its SHA-256 digest. */
const MAX_PLAIN_LENGTH = 256;
/** An estimate for an id besides its text: the string's header, a map entry and three list slots. */
const ID_OVERHEAD = 96;
/** Growing one table or list of millions of ids would block the thread, so both are split. */
const TABLES = 64;
const CHUNK_LENGTH = 4096;
/** Positions wrap around, so that they stay small integers. */
const POSITION_MASK = 2 ** 30 - 1;

interface Chunk {
  readonly keys: string[];
  readonly seqs: number[];
  readonly times: number[];
}

/** A message's id is looked up and then added, which should cost one digest. */
let lastDigest = { id: "", key: "" };

function keyOf(id: Latin1): string {
  if (id.length <= MAX_PLAIN_LENGTH) return id;
  if (id !== lastDigest.id) {
    effort.steps += id.length >> 1;
    // No header value starts with a space.
    lastDigest = { id, key: ` ${latin1(sha256(latin1Bytes(id)), 0, 32)}` };
  }
  return lastDigest.key;
}

export class IdWindow {
  size = 0;
  bytes = 0;
  /** The entry that the last successful `find` or `findOldest` has found. */
  seq = 0;
  time = 0;
  readonly #positions: (Map<string, number> | undefined)[] = [];
  readonly #chunks: Chunk[] = [];
  /** The position of the first chunk, and the index in it of the oldest id. */
  #base = 0;
  #head = 0;

  find(id: Latin1): boolean {
    const key = keyOf(id);
    const position = this.#tableOf(key).get(key);
    return position !== undefined && this.#read((position - this.#base) & POSITION_MASK);
  }

  findOldest(): boolean {
    return this.size > 0 && this.#read(this.#head);
  }

  add(id: Latin1, seq: number, time: number): void {
    const key = keyOf(id);
    const index = this.#head + this.size++;
    const chunk = (this.#chunks[Math.floor(index / CHUNK_LENGTH)] ??= {
      keys: [],
      seqs: [],
      times: [],
    });
    this.#tableOf(key).set(key, (this.#base + index) & POSITION_MASK);
    chunk.keys.push(key);
    chunk.seqs.push(seq);
    chunk.times.push(time);
    this.bytes += ID_OVERHEAD + key.length;
  }

  /** The window must not be empty. */
  evictOldest(): void {
    const { keys } = this.#chunks[0] as Chunk;
    const key = keys[this.#head] as string;
    const table = this.#tableOf(key);
    // The id may have been used again since it left the window.
    if (table.get(key) === this.#base + this.#head) table.delete(key);
    keys[this.#head++] = "";
    this.bytes -= ID_OVERHEAD + key.length;
    effort.steps += 4;
    if (--this.size === 0) this.#positions.length = 0;
    else if (this.#head < CHUNK_LENGTH) return;
    this.#chunks.shift();
    this.#base = (this.#base + CHUNK_LENGTH) & POSITION_MASK;
    this.#head = 0;
  }

  #tableOf(key: string): Map<string, number> {
    return (this.#positions[hashText(key) & (TABLES - 1)] ??= new Map());
  }

  #read(index: number): true {
    const { seqs, times } = this.#chunks[Math.floor(index / CHUNK_LENGTH)] as Chunk;
    this.seq = seqs[index % CHUNK_LENGTH] as number;
    this.time = times[index % CHUNK_LENGTH] as number;
    return true;
  }
}
