/**
 * HOT PATH (MQTT benchmarks). Lays out messages as the NATS frames that the engine routes. One
 * frame is reused, so a message must be routed before the next one is laid out.
 */
import {
  copyBytes,
  type Engine,
  type FeaturePort,
  hashBytes,
  latin1,
  type Latin1,
  type Message,
  putNumber,
  putText,
  Slab,
  type Source,
} from "../../core/index.ts";
import { MAX_STRING } from "../packets/codes.ts";
import { MAX_GROWTH, writeSubject } from "./topic.ts";

const MAX_ID_DIGITS = 10;
const MAX_REPEATED = 64;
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

/** Keeps the bytes of a short text that most messages repeat, because bytes are faster to copy. */
class RepeatedText {
  readonly #slab = new Slab(new Uint8Array(MAX_REPEATED));
  #text = "";

  put(to: Slab, at: number, text: string): number {
    if (text !== this.#text) {
      if (text.length > MAX_REPEATED) return putText(to.bytes, at, text);
      putText(this.#slab.bytes, 0, (this.#text = text));
    }
    return copyBytes(to, at, this.#slab, 0, text.length);
  }
}

export class Frames {
  /** The subject of the next frame. `setTopic` and `setSubject` write it. */
  subject = new Slab(new Uint8Array(MAX_GROWTH * MAX_STRING));
  subjectLength = 0;
  /** Whether the frame is a PUBLISH with the retain flag, which MQTT 3.1.1 puts in no header. */
  isRetained = false;
  readonly #engine: Engine;
  readonly #port: FeaturePort;
  readonly #prefix = new RepeatedText();
  readonly #reply = new RepeatedText();
  readonly #header = new RepeatedText();

  constructor(engine: Engine, port: FeaturePort) {
    this.#port = port;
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
   * Lays out a message on `prefix` and the subject. A `replyId` other than 0 is appended to the
   * reply subject.
   */
  layOut(prefix: string, reply: string, header: string, payload: Range, replyId = 0): Message {
    const { builder } = this.#port;
    builder.frame.release();
    const names = prefix.length + this.subjectLength + reply.length + MAX_ID_DIGITS;
    const slab = builder.begin(names, header.length, header.length + payload.length);
    const { bytes } = slab;
    let at = prefix.length === 0 ? 0 : this.#prefix.put(slab, 0, prefix);
    at = copyBytes(slab, at, this.subject, 0, this.subjectLength);
    at = builder.endSubject(at, hashBytes(this.#engine.accounts.hashKey, bytes, 0, at));
    if (reply.length > 0) at = this.#reply.put(slab, at, reply);
    at = builder.endLine(replyId === 0 ? at : putNumber(bytes, at, replyId));
    at = this.#header.put(slab, at, header);
    return builder.end(copyBytes(slab, at, payload.source, payload.start, payload.end));
  }
}
