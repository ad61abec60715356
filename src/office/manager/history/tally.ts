/** The ended requests of one ID, in three numbers for each device. A fleet keeps millions of them. */
import { countRequests, type RequestState } from "../../../fleet/contract/rows.ts";
import type { Note } from "../requests/records.ts";

const STATES = Object.keys(countRequests([])) as RequestState[];
/** A row's first number packs its state, two flags, its terms and its device, at these factors. */
const [ANSWERED, SUMMARIZED, TERMS, DEVICE] = [16, 32, 64, 2 ** 26];
const WIDTH = 3;
const NAME = "{{name()}}";
/** Devices share their terms if they were asked within this time. */
const SAME_TIME = 10_000;

export interface Ended {
  /** The number that the history has given the device's name. */
  readonly device: number;
  state: RequestState;
  /** A program has answered, so no later result replaces this one. */
  isAnswered: boolean;
  /** A record has the state, so the row outlasts its result. */
  isSummarized: boolean;
  /** The sequences of its result and its command, or 0. */
  result: number;
  seq: number;
  /** Its number for `termsOf`, or 0. */
  terms: number;
}

type Terms = Pick<Note, "subject" | "time" | "digest">;

export class Tally {
  readonly id: string;
  /** Sequences in `FLEET_RESULTS`: no message of the ID is before the first or after the last. */
  first = Infinity;
  last = 0;
  lastRecord = 0;
  /** When it was last sent, or else when it got its first result. */
  time = 0;
  #isSent = false;
  /** In the order of their devices. */
  #rows: number[] = [];
  #terms: readonly Terms[] = [];
  readonly #counts: Partial<Record<RequestState, number>> = {};

  constructor(id: string) {
    this.id = id;
  }

  get counts(): Readonly<Partial<Record<RequestState, number>>> {
    return this.#counts;
  }

  get size(): number {
    return this.#rows.length / WIDTH;
  }

  get rows(): Ended[] {
    return Array.from({ length: this.size }, (_, i) => this.#rowAt(WIDTH * i));
  }

  get(device: number): Ended | undefined {
    const at = this.#placeOf(device);
    return this.#has(at, device) ? this.#rowAt(at) : undefined;
  }

  set({ device, state, isAnswered, isSummarized, result, seq, terms }: Ended): void {
    const [at, rows] = [this.#placeOf(device), this.#rows];
    const flags = (isAnswered ? ANSWERED : 0) + (isSummarized ? SUMMARIZED : 0);
    const key = device * DEVICE + terms * TERMS + flags + STATES.indexOf(state);
    if (this.#has(at, device)) {
      this.#count(this.#rowAt(at).state, -1);
      rows[at] = key;
      rows[at + 1] = result;
      rows[at + 2] = seq;
    } else if (rows.length === 0) this.#rows = [key, result, seq];
    else if (at === rows.length) rows.push(key, result, seq);
    else rows.splice(at, 0, key, result, seq);
    this.#count(state, 1);
  }

  delete({ device, state }: Ended): void {
    this.#rows.splice(this.#placeOf(device), WIDTH);
    this.#count(state, -1);
  }

  sentAt(time: number): void {
    this.time = this.#isSent ? Math.max(this.time, time) : time;
    this.#isSent = true;
  }

  /** Returns the number of a note's subject, time and digest. */
  addTerms({ name, subject: own, time, digest }: Note): number {
    const subject = own.includes(name) ? own.replace(`.${name}.`, `.${NAME}.`) : own;
    const last = this.#terms.at(-1);
    this.sentAt(time);
    if (
      last?.subject !== subject ||
      last.digest !== digest ||
      Math.abs(last.time - time) > SAME_TIME
    )
      this.#terms = this.#terms.concat({ subject, time, digest });
    return this.#terms.length;
  }

  termsOf(number: number, name: string): Terms | undefined {
    const terms = this.#terms[number - 1];
    if (terms?.subject.includes(NAME) !== true) return terms;
    return { ...terms, subject: terms.subject.replace(NAME, () => name) };
  }

  #count(state: RequestState, change: number): void {
    this.#counts[state] = (this.#counts[state] ?? 0) + change;
  }

  #has(at: number, device: number): boolean {
    return at < this.#rows.length && (this.#rows[at] as number) < (device + 1) * DEVICE;
  }

  #placeOf(device: number): number {
    const rows = this.#rows;
    let low = 0;
    for (let high = rows.length / WIDTH; low < high;) {
      const middle = (low + high) >> 1;
      if ((rows[WIDTH * middle] as number) < device * DEVICE) low = middle + 1;
      else high = middle;
    }
    return WIDTH * low;
  }

  #rowAt(at: number): Ended {
    const key = this.#rows[at] as number;
    const device = Math.floor(key / DEVICE);
    const rest = key - device * DEVICE;
    return {
      device,
      state: STATES[rest & (ANSWERED - 1)] as RequestState,
      isAnswered: (rest & ANSWERED) !== 0,
      isSummarized: (rest & SUMMARIZED) !== 0,
      result: this.#rows[at + 1] as number,
      seq: this.#rows[at + 2] as number,
      terms: Math.floor(rest / TERMS),
    };
  }
}
