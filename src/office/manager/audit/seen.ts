/** HOT PATH. Collects which sequences of one device the hub has, with one bit for each. A device controls its IDs. */
import {
  latin1,
  latin1Bytes,
  RUN_NAME_LENGTH,
  SPOOL_NAME_LENGTH,
  SPOOL_TOKEN_LENGTH,
  type SpoolHistory,
} from "../../../core/index.ts";
import { OlderRuns } from "./older-runs.ts";

export type Range = readonly [first: number, last: number];

/** Where and when the hub stored a reading. */
export interface Place {
  readonly stream: string;
  readonly seq: number;
  readonly time: number;
}

/** The readings with one name in their IDs. */
export interface Group {
  lowest: number;
  highest: number;
  firstTime: number;
  lastTime: number;
}

const PAGE_BITS = 4096;
const MAX_PLACES = 1024;
const MAX_GROUPS = 16_384;
/** No device has published more since its last status. */
const MAX_LEAD = 2 ** 28;
/** The first of these headers has the spool's sequence. */
const [SEQ, ID] = [latin1Bytes("Frond-Seq: ~"), latin1Bytes("Nats-Msg-Id: ~")];
const NAMES = SPOOL_NAME_LENGTH + RUN_NAME_LENGTH;
const [ZERO, NINE, LF, CR, HYPHEN] = [48, 57, 10, 13, 45];

const newGroup = (): Group => ({
  lowest: Infinity,
  highest: 0,
  firstTime: Infinity,
  lastTime: 0,
});

function addTo(group: Group, seq: number, time: number): void {
  if (seq < group.lowest) group.lowest = seq;
  if (seq > group.highest) group.highest = seq;
  if (time < group.firstTime) group.firstTime = time;
  if (time > group.lastTime) group.lastTime = time;
}

/** Where the token of a generated ID starts, or -1. */
function findId(header: Uint8Array): number {
  for (let at = 1; at < header.length; at++) {
    if (header[at - 1] !== LF) continue;
    const name = header[at] === SEQ[0] ? SEQ : ID;
    let same = 0;
    while (same < name.length && header[at + same] === name[same]) same++;
    if (same === name.length) return at + same;
  }
  return -1;
}

function sequenceAt(header: Uint8Array, start: number): number {
  let [seq, byte] = [0, 0];
  for (let at = start; (byte = header[at] ?? 0) >= ZERO && byte <= NINE; at++)
    seq = 10 * seq + byte - ZERO;
  return byte === CR || byte === HYPHEN ? seq : 0;
}

function isInAny(ranges: readonly Range[], seq: number): boolean {
  for (const range of ranges) if (seq >= range[0] && seq <= range[1]) return true;
  return false;
}

export class Seen {
  readonly history: SpoolHistory;
  /** When the hub stored the status with that history. */
  readonly reportedAt: number;
  /** The highest sequence that was stored before the period, or 0. */
  anchor = 0;
  lowest = Infinity;
  highest = 0;
  /** The places of the readings next to missing ones or to another run, as far as the limit allows. */
  readonly places = new Map<number, Place>();
  /** By run, the readings of this spool that it does not remember. */
  readonly forgotten = new Map<string, Group>();
  /** The runs that are too old for the status. */
  readonly older = new OlderRuns();
  /** The readings with the generated IDs of other spools, from the time that the history covers. */
  readonly foreign = newGroup();
  /** The stream has a reading from before the history's start. */
  hasEarlier = false;
  readonly #since: number;
  readonly #pages = new Map<number, Uint8Array>();
  #page: Uint8Array = new Uint8Array();
  #pageNumber = -1;
  /** The names in the last ID, as a number and as text, and the sequences of the listed runs with that name. */
  readonly #run = { code: -1, name: "", isOwn: false, ranges: [] as Range[] };
  #previousRun = -1;
  readonly #previous = { id: 0, stream: "", seq: 0, time: 0 };

  constructor(history: SpoolHistory, reportedAt: number, since: number) {
    this.history = history;
    this.reportedAt = reportedAt;
    this.#since = since;
  }

  add(header: Uint8Array, stream: string, streamSeq: number, time: number): void {
    const at = findId(header);
    const seq = at < 0 ? 0 : sequenceAt(header, at + SPOOL_TOKEN_LENGTH - 1);
    const run = this.#run;
    if (seq > 0) this.#findRun(header, at);
    if (seq === 0 || !run.isOwn) return this.#addOther(seq, time);
    if (!isInAny(run.ranges, seq) && !this.#admitsUnlisted(seq, time)) return;
    const [pageNumber, previous] = [Math.floor(seq / PAGE_BITS), this.#previous];
    if (pageNumber !== this.#pageNumber) {
      this.#pageNumber = pageNumber;
      this.#page = this.#pages.getOrInsertComputed(pageNumber, () => new Uint8Array(PAGE_BITS / 8));
    }
    const bit = seq - pageNumber * PAGE_BITS;
    this.#page[bit >> 3] = (this.#page[bit >> 3] as number) | (1 << (bit & 7));
    if (time < this.#since && seq > this.anchor) this.anchor = seq;
    if (seq < this.lowest) this.lowest = seq;
    if (seq > this.highest) this.highest = seq;
    if (
      (seq !== previous.id + 1 || run.code !== this.#previousRun) &&
      this.places.size < MAX_PLACES
    ) {
      this.notePlace();
      this.places.set(seq, { stream, seq: streamSeq, time });
    }
    this.#previousRun = run.code;
    previous.id = seq;
    previous.stream = stream;
    previous.seq = streamSeq;
    previous.time = time;
  }

  /** Call it after each scan. */
  notePlace(): void {
    const { id, ...place } = this.#previous;
    if (id > 0) this.places.set(id, place);
  }

  /** The ranges of the sequences from `first` to `last` that the hub lacks. */
  *holes(first: number, last: number): Generator<Range> {
    let start = first;
    const numbers = this.#pages
      .keys()
      .filter((number) => (number + 1) * PAGE_BITS > first && number * PAGE_BITS <= last);
    for (const number of numbers.toArray().sort((a, b) => a - b)) {
      const [page, base] = [this.#pages.get(number) as Uint8Array, number * PAGE_BITS];
      const end = Math.min(last - base, PAGE_BITS - 1);
      for (let bit = Math.max(0, first - base); bit <= end; bit++) {
        // An unbroken series passes in whole bytes.
        while (start === base + bit && bit % 8 === 0 && bit + 8 <= end && page[bit >> 3] === 0xff)
          start = base + (bit += 8);
        if (((page[bit >> 3] as number) & (1 << (bit & 7))) === 0) continue;
        if (base + bit > start) yield [start, base + bit - 1];
        start = base + bit + 1;
      }
    }
    if (start <= last) yield [start, last];
  }

  #findRun(header: Uint8Array, at: number): void {
    let code = 0;
    for (let i = 0; i < NAMES; i++) code = 256 * code + (header[at + i] ?? 0);
    const run = this.#run;
    if (code === run.code) return;
    const { origin, runs, last } = this.history;
    run.code = code;
    run.name = latin1(header, at, at + NAMES);
    run.isOwn = run.name.startsWith(origin.name);
    // A run's name is short and random, so several runs may have it.
    run.ranges = runs.flatMap(({ name, first }, index): Range[] =>
      origin.name + name === run.name
        ? [[first, (runs[index + 1]?.first ?? last + MAX_LEAD) - 1]]
        : [],
    );
  }

  /** Whether a reading that no listed run has belongs to an older or a later one. */
  #admitsUnlisted(seq: number, time: number): boolean {
    const { origin, runs, last } = this.history;
    if (seq > last && seq < last + MAX_LEAD && time >= this.reportedAt) return true;
    if (seq >= origin.first && seq < (runs[0]?.first ?? 0)) {
      this.older.add(this.#run.code, seq, time);
      return true;
    }
    const groups = this.forgotten;
    const name = groups.size < MAX_GROUPS ? this.#run.name : "";
    addTo(groups.getOrInsertComputed(name, newGroup), seq, time);
    return false;
  }

  #addOther(seq: number, time: number): void {
    const { first, date } = this.history.origin;
    if (time < Math.abs(date)) this.hasEarlier = true;
    // A backlog from before the history has lower sequences.
    else if (seq >= first && time <= this.reportedAt) addTo(this.foreign, seq, time);
  }
}
