/**
 * HOT PATH (MQTT benchmarks). Lays out messages as the NATS frames that the engine routes. One
 * frame is reused, so a message must be routed before the next one is laid out.
 */
import { Slab } from "../../core/bytes/buffer-pool.ts";
import { type Engine, hashBytes, latin1, type Latin1 } from "../../core/index.ts";
import { copyBytes, type Source } from "../../core/model/flow/outbox.ts";
import { Message } from "../../core/model/message.ts";
import { MAX_STRING } from "../packets/codes.ts";
import { putText } from "../packets/writer.ts";
import { MAX_GROWTH, writeSubject } from "./topic.ts";

/** Blanks, line ends and the digits of two lengths and a reply's number. */
const LINE_ROOM = 48;
/** Below the size at which receivers keep slices of a frame. */
const SCRATCH_SIZE = 32 * 1024;
const NOTHING = new Slab(new Uint8Array(0));

/** A range of bytes that is valid during the current call. */
export class Range {
  source: Source = NOTHING;
  start = 0;
  end = 0;

  static of(bytes: Uint8Array): Range {
    return new Range().set(new Slab(bytes), 0, bytes.length);
  }

  get length(): number {
    return this.end - this.start;
  }

  set(source: Source, start: number, end: number): this {
    this.source = source;
    this.start = start;
    this.end = end;
    return this;
  }

  copy(): Uint8Array {
    return new Uint8Array(this.source.bytes.subarray(this.start, this.end));
  }
}

export class Frames {
  /** The subject of the next frame. `setTopic` and `setSubject` write it. */
  subject = new Slab(new Uint8Array(MAX_GROWTH * MAX_STRING));
  subjectLength = 0;
  /** Whether the frame is a PUBLISH with the retain flag, which MQTT 3.1.1 puts in no header. */
  isRetained = false;
  readonly message = new Message();
  readonly #engine: Engine;
  readonly #scratch = new Slab(new Uint8Array(SCRATCH_SIZE));
  /** The bytes of the last header, which most messages share. */
  readonly #header = new Slab(new Uint8Array(64));
  #headerText = "";

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  get subjectText(): Latin1 {
    return latin1(this.subject.bytes, 0, this.subjectLength);
  }

  /** Returns false if the bytes are no valid topic name. */
  setTopic(bytes: Uint8Array, start: number, end: number): boolean {
    this.subjectLength = writeSubject(this.subject.bytes, bytes, start, end);
    return this.subjectLength > 0;
  }

  setSubject(subject: string): this {
    if (subject.length > this.subject.bytes.length)
      this.subject = new Slab(new Uint8Array(subject.length));
    this.subjectLength = putText(this.subject.bytes, 0, subject);
    return this;
  }

  /**
   * Lays out a message on `prefix` and the subject. Call `release` on it after routing. A `replyId`
   * other than 0 is appended to the reply subject.
   */
  layOut(prefix: string, reply: string, header: string, payload: Range, replyId = 0): Message {
    const m = this.message;
    const size = header.length + payload.length;
    const room = prefix.length + this.subjectLength + reply.length + size + LINE_ROOM;
    const isLarge = room > SCRATCH_SIZE;
    const slab = isLarge ? this.#engine.output.pool.fit(room) : this.#scratch;
    const { bytes } = slab;
    m.release();
    m.begin(isLarge);
    m.bytes = bytes;
    m.view = slab.view;
    m.slab = isLarge ? slab : null;
    m.matchedIn = null;
    m.subjectStart = m.replyStart = m.replyEnd = m.headerStart = m.headerEnd = 0;
    let at = copyBytes(slab, putText(bytes, 0, prefix), this.subject, 0, this.subjectLength);
    m.subjectEnd = at;
    m.hash = hashBytes(this.#engine.accounts.hashKey, bytes, 0, at);
    bytes[at++] = 32;
    m.restStart = at;
    if (reply !== "") {
      m.replyStart = at;
      at = putText(bytes, at, reply);
      m.replyEnd = at = replyId === 0 ? at : putNumber(bytes, at, replyId);
      bytes[at++] = 32;
    }
    if (header !== "") {
      m.headerStart = at;
      m.headerEnd = at = putNumber(bytes, at, header.length);
      bytes[at++] = 32;
    }
    m.headerLength = header.length;
    m.size = size;
    m.sizeStart = at;
    m.sizeEnd = at = putNumber(bytes, at, size);
    m.payloadStart = putLineEnd(bytes, at);
    at = this.#putHeader(slab, m.payloadStart, header);
    m.frameEnd = putLineEnd(bytes, copyBytes(slab, at, payload.source, payload.start, payload.end));
    return m;
  }

  #putHeader(slab: Slab, at: number, header: string): number {
    if (header.length > this.#header.bytes.length) return putText(slab.bytes, at, header);
    if (header !== this.#headerText) putText(this.#header.bytes, 0, (this.#headerText = header));
    return copyBytes(slab, at, this.#header, 0, header.length);
  }
}

function putLineEnd(bytes: Uint8Array, at: number): number {
  bytes[at] = 13;
  bytes[at + 1] = 10;
  return at + 2;
}

function putNumber(bytes: Uint8Array, at: number, value: number): number {
  let end = at + 1;
  for (let power = 10; value >= power; power *= 10) end++;
  for (let i = end - 1, rest = value; i >= at; i--) {
    const next = (rest / 10) | 0;
    bytes[i] = 48 + rest - next * 10;
    rest = next;
  }
  return end;
}
