/** HOT PATH. Turns a consumer's delivery into the message that a mirror or source stores. */
import {
  ByteWriter,
  hasRequestInfo,
  isAckSubject,
  latin1,
  type Latin1,
  latin1Bytes,
  removeHeader,
  removeHeadersWithPrefix,
  storedSubjectAt,
  utf8Bytes,
  VERSION_LINE,
  wallTime,
  withoutRequestInfo,
} from "../../core/index.ts";
import type { Inbound } from "../base/host.ts";
import { millisOf } from "../base/time.ts";
import { MessageView } from "../store/index.ts";
import type { Origin } from "./origin.ts";
import { SOURCE_HEADER } from "./position.ts";

const [LF, BLANK, DOT, ZERO] = [10, 32, 46, 48];
/** `$JS.ACK.<stream>.<consumer>` and five numbers. The second form has two more tokens in front. */
const V1_TOKENS = 9;
const V2_TOKENS = 11;
const NANO_DIGITS = 6;
const DROPPED_HEADERS = ["Nats-Expected-", "Nats-Batch-", SOURCE_HEADER].map(utf8Bytes);

export class DeliveryReader {
  deliveries = 0;
  streamSeq = 0;
  consumerSeq = 0;
  /** Messages that the consumer has not delivered yet. */
  pending = 0;
  readonly #origin: Origin;
  readonly #random: () => number;
  readonly #view = new MessageView();
  readonly #header = new ByteWriter();
  readonly #dots = new Int32Array(V2_TOKENS);
  /** The parts of `Nats-Stream-Source` around the sequence and the subject. */
  readonly #head: Uint8Array;
  readonly #middle: Uint8Array;
  #tail: Uint8Array = utf8Bytes("\r\n\r\n");
  #consumer: Uint8Array | null = null;

  constructor(origin: Origin, random: () => number) {
    this.#origin = origin;
    this.#random = random;
    this.#head = utf8Bytes(`${SOURCE_HEADER}: ${origin.indexName} `);
    this.#middle = utf8Bytes(` ${origin.filterField} ${origin.destinationField} `);
  }

  /** From now on, only this consumer's deliveries are read. */
  expect(consumer: string, identity: string): void {
    this.#consumer = utf8Bytes(consumer);
    this.#tail = utf8Bytes(`${identity === "" ? "" : ` ${identity}`}\r\n\r\n`);
  }

  /** Reads the acknowledgement subject. False if the message is not the expected consumer's. */
  read(m: Inbound): boolean {
    const { bytes, replyStart } = m;
    if (!isAckSubject(bytes, replyStart, m.replyEnd)) return false;
    const at = storedSubjectAt(bytes, replyStart, m.replyEnd);
    const end = at < 0 ? m.replyEnd : at;
    // `dots[i]` is where token `i` ends.
    const dots = this.#dots;
    let tokens = 0;
    for (let i = replyStart; i <= end && tokens < V2_TOKENS; i++) {
      if (i === end || bytes[i] === DOT) dots[tokens++] = i;
    }
    if (tokens !== V1_TOKENS && tokens !== V2_TOKENS) return false;
    const name = tokens - 6;
    const nameStart = (dots[name - 1] as number) + 1;
    const consumer = this.#consumer;
    if (consumer !== null && dots[name] !== nameStart + consumer.length) return false;
    if (consumer !== null && !startsWith(bytes, nameStart, consumer)) return false;
    this.deliveries = this.#number(bytes, name + 1);
    this.streamSeq = this.#number(bytes, name + 2);
    this.consumerSeq = this.#number(bytes, name + 3);
    this.pending = this.#number(bytes, name + 5);
    const view = this.#view;
    const timeStart = (dots[name + 3] as number) + 1;
    const timeEnd = dots[name + 4] as number;
    const split = Math.max(timeStart, timeEnd - NANO_DIGITS);
    view.time = wallTime(decimal(bytes, timeStart, split));
    view.nanos = decimal(bytes, split, timeEnd);
    view.seq = this.streamSeq;
    view.subjectBytes = bytes;
    view.subjectStart = at < 0 ? m.subjectStart : at + 1;
    view.subjectEnd = at < 0 ? m.subjectEnd : m.replyEnd;
    return Number.isSafeInteger(this.streamSeq + this.consumerSeq + view.time + view.nanos);
  }

  /** When the origin stored the message that `read` has accepted, in milliseconds with a fraction. */
  get storedAt(): number {
    return millisOf(this.#view);
  }

  /** The message to store, after `read` has accepted `m`. The view is reused. */
  message(m: Inbound): MessageView {
    const view = this.#view;
    view.headerBytes = view.payloadBytes = m.bytes;
    view.headerStart = m.payloadStart;
    view.headerEnd = view.payloadStart = m.payloadStart + m.headerLength;
    view.payloadEnd = m.payloadStart + m.size;
    const hasInfo = hasRequestInfo(m.bytes, view.headerStart, view.headerEnd);
    if (hasInfo || hasDroppedHeader(m)) this.#dropHeaders(view, hasInfo);
    if (this.#origin.kind === "source") this.#addSourceHeader(view);
    if (this.#origin.hasTransforms) {
      view.subjectBytes = latin1Bytes(this.#origin.transform(view.subject(), this.#random));
      view.subjectStart = 0;
      view.subjectEnd = view.subjectBytes.length;
    }
    return view;
  }

  #number(bytes: Uint8Array, token: number): number {
    return decimal(bytes, (this.#dots[token - 1] as number) + 1, this.#dots[token] as number);
  }

  /** The origin has already acted on expectations and batches. */
  #dropHeaders(view: MessageView, hasInfo: boolean): void {
    let block: Latin1 = latin1(view.headerBytes, view.headerStart, view.headerEnd);
    block = removeHeadersWithPrefix(
      removeHeadersWithPrefix(block, "Nats-Expected-"),
      "Nats-Batch-",
    );
    if (hasInfo) block = withoutRequestInfo(block);
    if (this.#origin.kind === "source") block = removeHeader(block, SOURCE_HEADER);
    view.headerBytes = latin1Bytes(block);
    view.headerStart = 0;
    view.headerEnd = block.length;
  }

  #addSourceHeader(view: MessageView): void {
    const header = this.#header.reset();
    if (view.headerEnd - view.headerStart < VERSION_LINE.length + 2) header.text(VERSION_LINE);
    else header.put(view.headerBytes, view.headerStart, view.headerEnd - 2);
    header.put(this.#head).decimal(this.streamSeq).put(this.#middle);
    header.put(view.subjectBytes, view.subjectStart, view.subjectEnd).put(this.#tail);
    view.headerBytes = header.bytes;
    view.headerStart = 0;
    view.headerEnd = header.length;
  }
}

/** Whether the message is a heartbeat or a flow control request: status 100 without a body. */
export function isControl(m: Inbound): boolean {
  const { bytes, payloadStart, size } = m;
  if (m.headerLength !== size || isAckSubject(bytes, m.replyStart, m.replyEnd)) return false;
  const status = payloadStart + "NATS/1.0".length;
  return size > 12 && bytes[status] === BLANK && decimal(bytes, status + 1, status + 4) === 100;
}

function hasDroppedHeader({ bytes, payloadStart, headerLength }: Inbound): boolean {
  for (let i = payloadStart; i < payloadStart + headerLength; i++) {
    if (bytes[i] !== LF) continue;
    for (const name of DROPPED_HEADERS) if (startsWith(bytes, i + 1, name)) return true;
  }
  return false;
}

function startsWith(bytes: Uint8Array, at: number, prefix: Uint8Array): boolean {
  for (let i = 0; i < prefix.length; i++) if (bytes[at + i] !== prefix[i]) return false;
  return true;
}

/** NaN if a byte is not a digit. */
function decimal(bytes: Uint8Array, start: number, end: number): number {
  let value = 0;
  for (let i = start; i < end; i++) {
    const digit = (bytes[i] as number) - ZERO;
    if (digit < 0 || digit > 9) return Number.NaN;
    value = value * 10 + digit;
  }
  return value;
}
