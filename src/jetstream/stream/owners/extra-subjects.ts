/**
 * The subjects that an owner may add beyond its share. Similar subjects have a lower limit, so that
 * one sensor's flood does not keep out the first message of the same owner's other sensors.
 */
import { hashText, type Latin1, shapeOf } from "../../../core/index.ts";

const MAX_SUBJECTS = 512;
/** For subjects that differ only in numbers. */
const MAX_PER_SHAPE = 8;
/** For subjects whose tokens have the same lengths, because an ID need not look like a number. */
const MAX_PER_LENGTHS = 32;

export class ExtraSubjects {
  /** Hashes of subjects. A rare sensor's subject may expire and return, and counts only once. */
  readonly #admitted = new Set<number>();
  /** By the hash of a shape, or of its tokens' lengths. */
  readonly #counts = new Map<number, number>();

  /** Returns false if the subject would exceed a limit. */
  admit(subject: Latin1): boolean {
    const hash = hashText(subject);
    if (this.#admitted.has(hash)) return true;
    if (this.#admitted.size >= MAX_SUBJECTS) return false;
    const shape = shapeOf(subject, 0);
    const ofShape = hashText(shape);
    if (this.#count(ofShape) >= MAX_PER_SHAPE) return false;
    const ofLengths = hashText(shape.replaceAll(/[^.]/g, " "));
    if (this.#count(ofLengths) >= MAX_PER_LENGTHS) return false;
    for (const key of [ofShape, ofLengths]) this.#counts.set(key, this.#count(key) + 1);
    this.#admitted.add(hash);
    return true;
  }

  #count(key: number): number {
    return this.#counts.get(key) ?? 0;
  }
}
