/**
 * What a follower has copied, by the origin's sequences and times. A sequence alone identifies no message,
 * because an origin that is restored or recreated uses it again.
 *
 * Times ascend with the sequences until the origin's clock is set back, so the copies form a few spans.
 * A message was copied if it is an end of a span. One between both ends, by sequence and by time, is only
 * likely to be: a restored origin's clock may have gone back into the span. A source therefore skips it
 * only with a proof from `copy-times.ts` or `own-copies.ts`.
 */

/** A message of the origin. `time` is in milliseconds with a fraction. */
export interface Stamp {
  readonly seq: number;
  readonly time: number;
}

/** `likelyNew`: the time of that sequence is not known, but the message is later than every copy. */
export type Verdict = "copied" | "new" | "likelyNew";

interface Span {
  readonly first: number;
  readonly earliest: number;
  last: number;
  latest: number;
  /** Its end was removed, so `latest` is only an upper bound. */
  isCut: boolean;
}

const MAX_SPANS = 8;
const NUMBERS_PER_SPAN = 5;

export class History {
  /** The origin has a new identity, and has not yet shown a message that was copied for certain. */
  isDoubted = false;
  /** By ascending sequence. */
  #spans: Span[] = [];
  /** Outside the spans, messages up to this sequence may have been copied, or left out on purpose. */
  #untimed = 0;
  /** The latest time of any copy. */
  #latest = 0;

  /** Reads the result of `toString`. Without a text, everything up to `seq` is untimed. */
  static parse(text: string | undefined, seq: number): History {
    const history = new History();
    const [isDoubted, untimed = seq, latest = 0, ...rest] = text?.split(" ").map(Number) ?? [];
    history.isDoubted = isDoubted === 1;
    history.#untimed = untimed;
    history.#latest = latest;
    while (rest.length >= NUMBERS_PER_SPAN && history.#spans.length < MAX_SPANS) {
      const [first = 0, earliest = 0, last = 0, end = 0, isCut] = rest.splice(0, NUMBERS_PER_SPAN);
      history.#spans.push({ first, earliest, last, latest: end, isCut: isCut === 1 });
    }
    return history;
  }

  toString(): string {
    const spans = this.#spans.flatMap((s) => [s.first, s.earliest, s.last, s.latest, +s.isCut]);
    return [+this.isDoubted, this.#untimed, this.#latest, ...spans].join(" ");
  }

  /** HOT PATH. No message after this sequence was copied. */
  get end(): number {
    return Math.max(this.#untimed, this.#spans.at(-1)?.last ?? 0);
  }

  /** The newest copy whose exact time is known. */
  get newest(): Stamp | null {
    const span = this.#spans.at(-1);
    if (span === undefined) return null;
    return span.isCut
      ? { seq: span.first, time: span.earliest }
      : { seq: span.last, time: span.latest };
  }

  /** The sequences whose exact time is known. */
  get ends(): number[] {
    return this.#spans.flatMap(({ first, last, isCut }) => (isCut ? [first] : [first, last]));
  }

  /** HOT PATH. Records a copy, whose sequence must be above those of all spans. */
  add(seq: number, time: number): void {
    const span = this.#spans.at(-1);
    if (time > this.#latest) this.#latest = time;
    if (span === undefined) this.addUntimed(seq - 1);
    else if (time >= span.latest && !span.isCut && span.last >= this.#untimed) {
      span.last = seq;
      span.latest = time;
      return;
    }
    const count = this.#spans.push({
      first: seq,
      earliest: time,
      last: seq,
      latest: time,
      isCut: false,
    });
    if (count > MAX_SPANS) this.addUntimed(this.#spans.shift()?.last ?? 0);
  }

  /** Records that the messages up to `seq` were copied, at unknown times. */
  addUntimed(seq: number): void {
    this.#untimed = Math.max(this.#untimed, seq);
  }

  /** Forgets the copies after `seq`. If the origin is still doubted, it is another stream, and all are forgotten. */
  cutAfter(seq: number): void {
    const kept = this.isDoubted ? 0 : seq;
    this.isDoubted = false;
    this.#untimed = Math.min(this.#untimed, kept);
    this.#spans = this.#spans.filter(({ first }) => first <= kept);
    const span = this.#spans.at(-1);
    if (span !== undefined && span.last > kept) Object.assign(span, { last: kept, isCut: true });
    if (kept === 0) this.#latest = 0;
  }

  /** Whether this is an end of a span, which proves that the origin is the stream that was copied. */
  isEnd({ seq, time }: Stamp): boolean {
    return this.#spans.some((span) => endTime(span, seq) === time);
  }

  /** Judges a message whose sequence the follower has passed. */
  judge({ seq, time }: Stamp): Verdict {
    const span = this.#spans.find(({ last }) => seq <= last);
    if (span !== undefined && seq >= span.first) {
      const isInside = time >= span.earliest && time <= span.latest;
      return isInside && (endTime(span, seq) ?? time) === time ? "copied" : "new";
    }
    if (time <= this.#latest) return "copied";
    if (seq > this.#untimed) return "new";
    // Untimed copies after the last span are later than all others anyway.
    return span === undefined ? "copied" : "likelyNew";
  }
}

function endTime(span: Span, seq: number): number | undefined {
  if (seq === span.first) return span.earliest;
  return seq === span.last && !span.isCut ? span.latest : undefined;
}
