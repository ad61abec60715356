/** The message ids of a stream's duplicate window. */
import { type Latin1, type Millis, wallTime } from "../../../core/index.ts";
import { NANOS_PER_MILLI } from "../../constants.ts";
import type { Timer } from "../../host.ts";
import { MessageView } from "../../store/index.ts";
import type { Stream } from "../stream.ts";
import { readHeaders } from "./publication.ts";

const SWEEP_INTERVAL: Millis = 1000;
/** A `Map` holds 2^24 entries at most. Beyond this number the oldest ids are evicted early. */
const MAX_IDS = 10_000_000;

export class Dedupe {
  readonly #stream: Stream;
  readonly #timer: Timer;
  /** Each id's position in the three lists below, counted from the first id ever. */
  readonly #positions = new Map<Latin1, number>();
  readonly #ids: Latin1[] = [];
  readonly #seqs: number[] = [];
  readonly #times: number[] = [];
  /** The position of the lists' first entry, and the index of the first that is not evicted. */
  #base = 0;
  #head = 0;
  #lastId: Latin1 = "";
  #isLoaded: boolean;

  constructor(stream: Stream) {
    this.#stream = stream;
    this.#timer = stream.host.timer(() => this.sweep());
    this.#isLoaded = stream.store.messages === 0;
  }

  /** The id of the last stored message; empty if it had none. */
  get lastId(): Latin1 {
    this.load();
    return this.#lastId;
  }

  /** The sequence of the message with this id in the window, or 0. */
  find(id: Latin1): number {
    this.load();
    const position = this.#positions.get(id);
    if (position === undefined) return 0;
    const index = position - this.#base;
    return (this.#times[index] ?? 0) > this.#windowStart() ? (this.#seqs[index] ?? 0) : 0;
  }

  /** HOT PATH. Called for every message that gets a sequence; `id` is empty if it has none. */
  add(id: Latin1, seq: number, time: number): void {
    this.#lastId = id;
    if (id === "" || this.#stream.config.duplicate_window <= 0) return;
    if (this.#positions.size >= MAX_IDS) this.#evictOldest();
    this.#positions.set(id, this.#base + this.#ids.length);
    this.#ids.push(id);
    this.#seqs.push(seq);
    this.#times.push(time);
    if (!this.#timer.isSet) this.#timer.set(SWEEP_INTERVAL);
  }

  /**
   * Reads the ids of stored messages that are still in the window. A recovered stream does this
   * only when it first needs them, so that a stream without ids starts without reading messages.
   */
  load(): void {
    if (this.#isLoaded) return;
    this.#isLoaded = true;
    const { store } = this.#stream;
    const view = new MessageView();
    const first = Math.min(store.seqAtTime(wallTime(this.#windowStart()), 0), store.lastSeq);
    for (let seq = first; store.loadNext(null, seq, view); seq = view.seq + 1) {
      this.add(readHeaders(view).msgId, view.seq, view.time);
    }
  }

  /** Evicts the ids that have left the window. */
  sweep(): void {
    const start = this.#windowStart();
    while ((this.#times[this.#head] ?? Infinity) <= start) this.#evictOldest();
    if (2 * this.#head >= this.#ids.length) {
      for (const list of [this.#ids, this.#seqs, this.#times]) list.splice(0, this.#head);
      this.#base += this.#head;
      this.#head = 0;
    }
    const oldest = this.#times[this.#head];
    if (oldest !== undefined) this.#timer.set(Math.max(oldest - start, SWEEP_INTERVAL));
  }

  stop(): void {
    this.#timer.clear();
  }

  #windowStart(): number {
    const { host, config } = this.#stream;
    return Math.floor(host.date() - config.duplicate_window / NANOS_PER_MILLI);
  }

  #evictOldest(): void {
    const id = this.#ids[this.#head] ?? "";
    // The id may have been used again since it left the window.
    if (this.#positions.get(id) === this.#base + this.#head) this.#positions.delete(id);
    this.#head++;
  }
}
