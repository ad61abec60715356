/**
 * The exact times of some of a source's copies. They prove that a delivery is a repeat, also after
 * its copy has left the stream:
 *
 * - All copies that the origin may send again because it lacks their confirmation, and a few before.
 * - Samples of the older ones, whose distance grows with their age. A source goes back to one of them
 *   when its origin was restored.
 *
 * They are saved in blocks, each as a note. `docs/internals/formats.md` describes them.
 */
import type { MessageStore } from "../store/index.ts";
import type { Stamp } from "./history.ts";

const VERSION = "1";
const BLOCK_SIZE = 32;
const MAX_BLOCKS = 128;
/** The full blocks that are kept although the origin has got their confirmation. */
const SPARE_BLOCKS = 2;
const MAX_SAMPLES = 24;
const SAMPLES_SLOT = 0;
const PRIME = 2 ** 31 - 1;

/** A time in milliseconds has at most 12 binary places. */
const fingerprint = (time: number): number => (time * 4096) % PRIME;

class Block {
  /** Notes are never forgotten, so their names are reused. */
  readonly slot: number;
  /** In ascending order. */
  readonly seqs: number[] = [];
  readonly prints: number[] = [];
  isSaved = true;

  constructor(slot: number, text = "") {
    const [version, ...entries] = text.split(" ", BLOCK_SIZE + 1);
    this.slot = slot;
    for (const entry of version === VERSION ? entries : []) {
      const [print = 0, gap = 1] = entry.split("+").map((digits) => Number.parseInt(digits, 36));
      if (gap > 0) this.add(this.last + gap, print);
    }
    this.isSaved = true;
  }

  get last(): number {
    return this.seqs.at(-1) ?? 0;
  }

  add(seq: number, print: number): void {
    this.seqs.push(seq);
    this.prints.push(print);
    this.isSaved = false;
  }

  toString(): string {
    const entries = this.seqs.map((seq, at) => {
      const gap = seq - (this.seqs[at - 1] ?? 0);
      return (this.prints[at] ?? 0).toString(36) + (gap === 1 ? "" : `+${gap.toString(36)}`);
    });
    return [VERSION, ...entries].join(" ");
  }
}

const noteKey = (key: string, slot: number): string => `times ${slot} ${key}`;

export class CopyTimes {
  #samples = new Block(SAMPLES_SLOT);
  /** From the oldest to the newest. */
  readonly #blocks: Block[] = [];
  /** The slots of dropped blocks whose notes still exist. */
  readonly #dropped = new Set<number>();
  /** The last sequence of the newest confirmation, and of the one before, which has surely arrived. */
  #confirmed = 0;
  #settled = 0;

  /** Reads the result of `texts`. */
  static parse(texts: readonly string[]): CopyTimes {
    const times = new CopyTimes();
    const [samples, ...blocks] = texts
      .slice(0, MAX_BLOCKS + 1)
      .map((text, at) => new Block(at, text));
    times.#samples = samples ?? times.#samples;
    times.#blocks.push(...blocks.filter(({ last }) => last > 0).sort((a, b) => a.last - b.last));
    return times;
  }

  /** The saved notes of a source, by slot. */
  static texts(store: MessageStore, key: string): string[] {
    const texts = Array.from(
      { length: MAX_BLOCKS + 1 },
      (_, slot) => store.getNote(noteKey(key, slot)) ?? "",
    );
    return texts.slice(0, texts.findLastIndex((text) => text !== "") + 1);
  }

  static forget(store: MessageStore, key: string): void {
    for (let slot = 0; slot <= MAX_BLOCKS; slot++) store.setNote(noteKey(key, slot), null);
  }

  /** HOT PATH. `mayRepeat`: the origin sends the message again unless it gets a confirmation. */
  add(seq: number, time: number, mayRepeat: boolean): void {
    if (!mayRepeat) this.#settled = this.#confirmed = seq;
    let block = this.#blocks.at(-1);
    if (block === undefined || block.seqs.length === BLOCK_SIZE || seq <= block.last)
      block = this.#addBlock();
    block.add(seq, fingerprint(time));
  }

  /** The source sends a confirmation. The origin asks for the next one only after it has got this one. */
  confirmed(seq: number): void {
    if (seq === this.#confirmed) return;
    this.#settled = Math.min(this.#confirmed, seq);
    this.#confirmed = seq;
  }

  /** Whether a copy of that sequence had this time. Null if no time is known. */
  matches({ seq, time }: Stamp): boolean | null {
    let result = null;
    for (const { seqs, prints, last } of [this.#samples, ...this.#blocks]) {
      const at = seq > last || seq < (seqs[0] ?? 0) ? -1 : seqs.indexOf(seq);
      if (at >= 0) result ||= prints[at] === fingerprint(time);
    }
    return result;
  }

  /** The sequences whose time is known. */
  get seqs(): number[] {
    return [this.#samples, ...this.#blocks].flatMap(({ seqs }) => seqs);
  }

  /** Without `isComplete`, the block that is being filled is left for later. */
  save(store: MessageStore, key: string, isComplete: boolean): void {
    for (const slot of this.#dropped) store.setNote(noteKey(key, slot), null);
    this.#dropped.clear();
    for (const block of [this.#samples, ...this.#blocks.slice(0, isComplete ? undefined : -1)]) {
      if (!block.isSaved) store.setNote(noteKey(key, block.slot), block.toString());
      block.isSaved = true;
    }
  }

  /** Makes the next `save` write everything, for another store. */
  markUnsaved(): void {
    for (const block of [this.#samples, ...this.#blocks]) block.isSaved = block.last === 0;
  }

  #addBlock(): Block {
    const blocks = this.#blocks;
    while (
      blocks.length >= MAX_BLOCKS ||
      (blocks[SPARE_BLOCKS]?.last ?? Infinity) <= this.#settled
    ) {
      const { slot, last, prints } = blocks.shift() as Block;
      this.#dropped.add(slot);
      this.#sample(last, prints.at(-1) ?? 0);
    }
    let slot = SAMPLES_SLOT + 1;
    for (const used of blocks.map((one) => one.slot).sort((a, b) => a - b))
      if (used === slot) slot++;
    const block = new Block(slot);
    blocks.push(block);
    return block;
  }

  /** Drops the sample whose neighbours are closest, relative to its age. */
  #sample(seq: number, print: number): void {
    const samples = this.#samples;
    const { seqs, prints } = samples;
    // The origin has gone back.
    while (samples.last >= seq) seqs.length = --prints.length;
    samples.add(seq, print);
    if (seqs.length <= MAX_SAMPLES) return;
    const costs = seqs
      .slice(0, -1)
      .map((one, at) => ((seqs[at + 1] ?? 0) - (seqs[at - 1] ?? 0)) / (seq - one));
    const at = costs.indexOf(Math.min(...costs));
    seqs.splice(at, 1);
    prints.splice(at, 1);
  }
}
