/**
 * HOT PATH (mirrors and sources). Copies of messages that reached JetStream at a moment when its
 * code could not run. They share one buffer, which is reused once the queue is empty.
 */
import { type Origin, putBytes } from "../../core/index.ts";
import type { Inbound } from "../../jetstream/index.ts";

/** Where a queued message goes. */
export interface Recipient {
  handle(message: Inbound, source: Origin | null): void;
}

const FIRST_SIZE = 16 * 1024;
/** A larger buffer is released when the queue is empty. */
const MAX_IDLE_SIZE = 4 * 1024 * 1024;
/** Lengths of subject, reply, headers and the whole payload. */
const LENGTHS = 4;

export class InboundQueue {
  #buffer = new Uint8Array(0);
  #start = 0;
  #end = 0;
  #next = 0;
  readonly #lengths: number[] = [];
  readonly #recipients: Recipient[] = [];
  readonly #sources: (Origin | null)[] = [];
  readonly #view = {
    bytes: this.#buffer,
    subjectStart: 0,
    subjectEnd: 0,
    replyStart: 0,
    replyEnd: 0,
    payloadStart: 0,
    headerLength: 0,
    size: 0,
  };

  get length(): number {
    return this.#recipients.length - this.#next;
  }

  get bytes(): number {
    return this.#end - this.#start;
  }

  add(recipient: Recipient, m: Inbound, source: Origin | null): void {
    const subject = m.subjectEnd - m.subjectStart;
    const reply = m.replyEnd - m.replyStart;
    this.#reserve(subject + reply + m.size);
    this.#append(m.bytes, m.subjectStart, subject);
    this.#append(m.bytes, m.replyStart, reply);
    this.#append(m.bytes, m.payloadStart, m.size);
    this.#lengths.push(subject, reply, m.headerLength, m.size);
    this.#recipients.push(recipient);
    this.#sources.push(source);
  }

  /** Hands the oldest message to its recipient, which may add more. */
  handleNext(): void {
    const index = this.#next++;
    const lengths = this.#lengths;
    const view = this.#view;
    const at = index * LENGTHS;
    view.bytes = this.#buffer;
    view.subjectStart = this.#start;
    view.subjectEnd = view.replyStart = view.subjectStart + (lengths[at] as number);
    view.replyEnd = view.payloadStart = view.replyStart + (lengths[at + 1] as number);
    view.headerLength = lengths[at + 2] as number;
    view.size = lengths[at + 3] as number;
    this.#start = view.payloadStart + view.size;
    (this.#recipients[index] as Recipient).handle(view, this.#sources[index] ?? null);
  }

  /** Forgets the messages that were handled. No handler may be running. */
  compact(): void {
    this.#lengths.splice(0, this.#next * LENGTHS);
    this.#recipients.splice(0, this.#next);
    this.#sources.splice(0, this.#next);
    this.#next = 0;
    if (this.length > 0) return;
    this.#start = this.#end = 0;
    if (this.#buffer.length > MAX_IDLE_SIZE) this.#view.bytes = this.#buffer = new Uint8Array(0);
  }

  /** Grows into a new buffer, because a running handler may still read the old one. */
  #reserve(length: number): void {
    if (this.#end + length <= this.#buffer.length) return;
    const larger = new Uint8Array(Math.max(FIRST_SIZE, 2 * (this.bytes + length)));
    larger.set(this.#buffer.subarray(this.#start, this.#end));
    this.#end = this.bytes;
    this.#start = 0;
    this.#buffer = larger;
  }

  #append(from: Uint8Array, start: number, length: number): void {
    this.#end = putBytes(this.#buffer, this.#end, from, start, start + length);
  }
}
