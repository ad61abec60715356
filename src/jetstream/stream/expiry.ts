/** Removes messages by `max_age` and by their own TTL, and writes subject delete markers. */
import {
  formatDuration,
  getHeader,
  latin1Bytes,
  type Millis,
  VERSION_LINE,
  wallTime,
} from "../../core/index.ts";
import { NANOS_PER_MILLI } from "../constants.ts";
import type { Timer } from "../host.ts";
import { MessageView } from "../store/index.ts";
import { DeadlineHeap } from "./deadline-heap.ts";
import { headerText, parseTtl, readHeaders, TTL_NEVER } from "./publish/publication.ts";
import type { Stream } from "./stream.ts";

/** Messages that expire within this time of each other are removed together. */
const MIN_DELAY: Millis = 50;
/** The timer also fires this often, because the wall clock may have been set. */
const MAX_DELAY: Millis = 60_000;
/** A message that the disk failed to read is tried again after this delay. */
const RETRY_DELAY: Millis = 1000;
const MAX_REMOVALS_PER_TURN = 4096;
const MAX_REMOVALS_PER_UPDATE = 65_536;

export class Expiry {
  readonly #stream: Stream;
  readonly #timer: Timer;
  readonly #ttls = new DeadlineHeap();
  readonly #view = new MessageView();
  /** All messages below this sequence have `Nats-TTL: never`. */
  #ageCursor = 0;
  /** The wall time that the timer is set for. */
  #dueAt = Infinity;
  #maxAge: Millis = 0;

  constructor(stream: Stream) {
    this.#stream = stream;
    this.#timer = stream.host.timer(() => this.#expire(MAX_REMOVALS_PER_TURN));
  }

  /** Reads the TTLs of stored messages, and removes what expired while the server was down. */
  start(): void {
    const { store, config } = this.#stream;
    const view = this.#view;
    if (config.allow_msg_ttl) {
      for (let seq = 0; store.loadNext(null, seq, view); seq = view.seq + 1) {
        const ttl = parseTtl(readHeaders(view).ttl);
        if (ttl > 0) this.#ttls.push(view.time + ttl * 1000, view.seq);
      }
    }
    this.configure(Infinity);
  }

  /** Applies a changed `max_age`. Removals beyond the budget follow in later turns. */
  configure(budget = MAX_REMOVALS_PER_UPDATE): void {
    this.#maxAge = this.#stream.config.max_age / NANOS_PER_MILLI;
    this.#expire(budget);
  }

  stop(): void {
    this.#timer.clear();
  }

  /** HOT PATH. A message was stored at `time`; `ttl` is in seconds, or not positive for none. */
  stored(seq: number, time: number, ttl: number): void {
    if (this.#maxAge > 0 && time + this.#maxAge < this.#dueAt) this.#wakeAt(time + this.#maxAge);
    if (ttl <= 0 || !this.#stream.config.allow_msg_ttl) return;
    const { store } = this.#stream;
    // Entries of replaced messages would otherwise stay for as long as their TTL.
    if (this.#ttls.size > 2 * store.messages + 1024) this.#ttls.retain((held) => store.has(held));
    const deadline = time + ttl * 1000;
    this.#ttls.push(deadline, seq);
    if (deadline < this.#dueAt) this.#wakeAt(deadline);
  }

  #wakeAt(dueAt: number): void {
    this.#dueAt = dueAt;
    const delay = dueAt - this.#stream.host.date();
    if (dueAt === Infinity) this.#timer.clear();
    else this.#timer.set(Math.min(Math.max(delay, MIN_DELAY), MAX_DELAY));
  }

  #expire(budget: number): void {
    const { store, host } = this.#stream;
    const now = host.date();
    let left = budget;
    for (; left > 0 && this.#ttls.next <= now; left--) {
      const seq = this.#ttls.pop();
      if (store.load(seq, this.#view)) this.#removeExpired();
      else if (store.has(seq)) this.#ttls.push(now + RETRY_DELAY, seq);
    }
    let nextByAge = Infinity;
    for (; left > 0 && this.#maxAge > 0; left--) {
      if (!store.loadNext(null, this.#ageCursor, this.#view)) {
        if (store.nextSeq(null, this.#ageCursor) !== 0) nextByAge = now + RETRY_DELAY;
        break;
      }
      const { seq, time } = this.#view;
      if (time > wallTime(now - this.#maxAge)) {
        nextByAge = time + this.#maxAge;
        break;
      }
      this.#ageCursor = seq + 1;
      if (parseTtl(readHeaders(this.#view).ttl) !== TTL_NEVER) this.#removeExpired();
    }
    if (left > 0) {
      this.#wakeAt(Math.min(nextByAge, this.#ttls.next));
    } else {
      this.#dueAt = -Infinity;
      this.#timer.set(0);
    }
  }

  /** Removes the loaded message. The last one of its subject leaves a marker if so configured. */
  #removeExpired(): void {
    const stream = this.#stream;
    const view = this.#view;
    stream.remove(view.seq, "limits");
    const markerTtl = stream.config.subject_delete_marker_ttl;
    if (markerTtl <= 0 || isMarker(headerText(view))) return;
    if (stream.store.findSubject(view.subjectBytes, view.subjectStart, view.subjectEnd) !== 0)
      return;
    const ttl = formatDuration(Math.floor(markerTtl / NANOS_PER_MILLI / 1000) * 1000);
    const lines = `Nats-Marker-Reason: MaxAge\r\nNats-TTL: ${ttl}\r\nNats-Rollup: sub\r\n\r\n`;
    const header = latin1Bytes(VERSION_LINE + lines);
    stream.writer.storeOwn(latin1Bytes(view.subject()), header, new Uint8Array(0), view.seq);
  }
}

function isMarker(header: string): boolean {
  const reason = getHeader(header, "Nats-Marker-Reason") ?? "";
  return reason !== "" || getHeader(header, "KV-Operation") === "PURGE";
}
