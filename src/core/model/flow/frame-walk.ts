/**
 * Finds the frame boundaries in a leaf link's output, so that writes can stop between frames. Only
 * output that has to wait is scanned.
 */
const LF = 10;
const UPPER_H = 72;
const UPPER_L = 76;
const UPPER_M = 77;
const ZERO = 48;

/** Finds the positions at which output may be split. */
export interface Cuts {
  readonly atBoundary: boolean;
  advance(bytes: Uint8Array, start: number, end: number, budget: number): number;
}

/** Splits at any byte, for output into which no control frame is ever inserted. */
export const ANYWHERE: Cuts = {
  atBoundary: true,
  advance: (_bytes, start, end, budget) => Math.min(end, start + budget),
};

export class FrameWalk implements Cuts {
  /** The messages that were scanned, and their payload size. */
  messages = 0;
  payloadBytes = 0;
  /** Bytes of the last payload that lie beyond the bytes walked so far. */
  #rest = 0;

  /** Whether the scan stopped between two frames. */
  get atBoundary(): boolean {
    return this.#rest === 0;
  }

  /**
   * Scans whole frames of `bytes[start, end)` until `budget` bytes are covered, and returns the
   * index after them. A payload may continue in the next piece of output, but a control line never
   * does.
   */
  advance(bytes: Uint8Array, start: number, end: number, budget: number): number {
    let at = this.#payload(start, end, this.#rest);
    while (at < end && at - start < budget) {
      // Control lines are short, so a loop is faster than a call of `indexOf`.
      let lf = at;
      while (lf < end && bytes[lf] !== LF) lf++;
      if (lf === end) return end;
      const first = bytes[at];
      const isMessage = first === UPPER_H || (first === UPPER_L && bytes[at + 1] === UPPER_M);
      at = lf + 1;
      if (!isMessage) continue;
      const size = sizeBefore(bytes, lf);
      this.messages++;
      this.payloadBytes += size;
      at = this.#payload(at, end, size + 2);
    }
    return at;
  }

  #payload(at: number, end: number, length: number): number {
    const here = Math.min(length, end - at);
    this.#rest = length - here;
    return at + here;
  }
}

/** The number of messages in the pieces of an outbox. */
export function messagesIn(pieces: readonly Uint8Array[]): number {
  const walk = new FrameWalk();
  for (const piece of pieces) walk.advance(piece, 0, piece.length, Infinity);
  return walk.messages;
}

/** Parses the size at the end of a control line, whose LF is at `lf`. */
function sizeBefore(bytes: Uint8Array, lf: number): number {
  let size = 0;
  let factor = 1;
  for (let i = lf - 2; i >= 0; i--) {
    const digit = (bytes[i] as number) - ZERO;
    if (digit < 0 || digit > 9) break;
    size += digit * factor;
    factor *= 10;
  }
  return size;
}
