/** A stream's subjects in a checkpoint. Their blocks are small, so that a name can be erased in place. */
import { latin1, type Latin1 } from "../../core/index.ts";
import { ByteReader, ByteWriter, type SavedState } from "../../storage/index.ts";

const BLOCK_BYTES = 1024;
/** The numbers between a subject's count and its name. */
const FURTHER_COLUMNS = 3;
/** A name's length is stored doubled, plus this flag. */
export const ERASED = 1;

interface Subjects {
  hashOf(subject: Latin1): number;
  hasMessages(subject: Latin1): boolean;
}

export class SavedSubjects implements SavedState {
  readonly #subjects: Subjects;
  /** The hash of each id's name at the time of the checkpoint. */
  readonly #hashes: Int32Array;
  /** For each block, the id after its last one. */
  readonly #ends: number[];

  constructor(subjects: Subjects, hashes: Int32Array, ends: number[] = []) {
    this.#subjects = subjects;
    this.#hashes = hashes;
    this.#ends = ends;
  }

  /**
   * Yields `head` and then the subjects, in blocks that are valid until the next. The first column has
   * the counts, and an unused id takes one zero.
   */
  *encode(
    head: Uint8Array,
    names: readonly Latin1[],
    columns: readonly ArrayLike<number>[],
  ): Generator<Uint8Array> {
    const out = new ByteWriter();
    this.#ends.push(1);
    yield head;
    for (let id = 1; id < names.length; id++) {
      const name = names[id] as Latin1;
      if (columns[0]?.[id] === 0) out.varint(0);
      else {
        for (const column of columns) out.varint(column[id] as number);
        out.varint(2 * name.length).text(name);
      }
      if (out.length < BLOCK_BYTES && id + 1 < names.length) continue;
      this.#ends.push(id + 1);
      yield out.written();
      out.length = 0;
    }
  }

  /** A subject that has messages again keeps its name. Without it, a start would remove those messages. */
  erasures(names: Iterable<string>): Map<number, (block: Uint8Array) => void> {
    const subjects = this.#subjects;
    const unused = ([...names] as Latin1[]).filter((name) => !subjects.hasMessages(name));
    const [wanted, hashes] = [new Set(unused), new Set(unused.map((one) => subjects.hashOf(one)))];
    const edit = (block: Uint8Array): void => eraseNames(block, wanted);
    const edits = new Map<number, typeof edit>();
    for (let block = 1; block < this.#ends.length && hashes.size > 0; block++) {
      const own = this.#hashes.subarray(this.#ends[block - 1], this.#ends[block]);
      if (own.some((hash) => hashes.has(hash))) edits.set(block, edit);
    }
    return edits;
  }
}

function eraseNames(block: Uint8Array, names: ReadonlySet<Latin1>): void {
  for (const input = new ByteReader(block); input.remaining > 0;) {
    if (input.varint() === 0) continue;
    for (let column = 0; column < FURTHER_COLUMNS; column++) input.varint();
    const flagAt = input.at;
    const name = input.take(input.varint() >> 1);
    if (!names.has(latin1(name, 0, name.length))) continue;
    block[flagAt] = (block[flagAt] as number) | ERASED;
    name.fill(0);
  }
}
