/**
 * Parses the server's output for the program's own client. MSG and HMSG are reported as offsets
 * into the chunk, and everything else as a line. A partial frame is joined with the next chunk. HOT
 * PATH (bench rows "in the program").
 */
import { latin1 } from "../../core/index.ts";

export interface FrameHandler {
  /** `replyStart` and `replyEnd` are both 0 if the message has no reply subject. */
  message(frame: Frame): void;
  line(text: string): void;
}

/** The offsets of one message. The object is reused, so it is valid only during the call. */
export class Frame {
  bytes: Uint8Array = new Uint8Array(0);
  sid = 0;
  subjectStart = 0;
  subjectEnd = 0;
  replyStart = 0;
  replyEnd = 0;
  start = 0;
  dataStart = 0;
  end = 0;
}

const UPPER_M = 77;
const UPPER_H = 72;

export class FrameReader {
  readonly #handler: FrameHandler;
  readonly #frame = new Frame();
  #rest: Uint8Array | null = null;

  constructor(handler: FrameHandler) {
    this.#handler = handler;
  }

  /** Takes ownership of `chunk`. */
  read(chunk: Uint8Array): void {
    const bytes = this.#rest === null ? chunk : joined(this.#rest, chunk);
    this.#rest = null;
    let at = 0;
    while (at < bytes.length) {
      const next = this.#one(bytes, at);
      if (next < 0) {
        this.#rest = at === 0 ? bytes : bytes.subarray(at);
        return;
      }
      at = next;
    }
  }

  /** Parses the frame at `at`. Returns the index after it, or -1 if it is incomplete. */
  #one(bytes: Uint8Array, at: number): number {
    const first = bytes[at];
    if (first === UPPER_M) return this.#message(bytes, at + 4, false);
    if (first === UPPER_H) return this.#message(bytes, at + 5, true);
    const end = bytes.indexOf(10, at);
    if (end < 0) return -1;
    this.#handler.line(latin1(bytes, at, end - 1));
    return end + 1;
  }

  /** `subject sid [reply] [header] size CRLF`, then header block, data and CRLF. */
  #message(bytes: Uint8Array, start: number, hasHeaders: boolean): number {
    const frame = this.#frame;
    let at = start;
    let c = 0;
    while (at < bytes.length && bytes[at] !== 32) at++;
    frame.subjectStart = start;
    frame.subjectEnd = at++;
    let sid = 0;
    while (at < bytes.length && (c = bytes[at++] as number) !== 32) sid = sid * 10 + c - 48;
    frame.sid = sid;
    // The rest of the line is an optional reply subject, followed by one or two sizes.
    let replyStart = 0;
    let replyEnd = 0;
    let tokenStart = at;
    let before = 0;
    let number = 0;
    let tokens = 0;
    for (; at < bytes.length && (c = bytes[at] as number) !== 13; at++) {
      if (c !== 32) {
        number = number * 10 + c - 48;
        continue;
      }
      tokens++;
      if (tokens === 1) {
        replyStart = tokenStart;
        replyEnd = at;
      }
      before = number;
      number = 0;
      tokenStart = at + 1;
    }
    if (tokens === (hasHeaders ? 1 : 0)) replyStart = replyEnd = 0;
    const end = at + 2 + number;
    if (end + 2 > bytes.length) return -1;
    frame.bytes = bytes;
    frame.replyStart = replyStart;
    frame.replyEnd = replyEnd;
    frame.start = at + 2;
    frame.dataStart = at + 2 + (hasHeaders ? before : 0);
    frame.end = end;
    this.#handler.message(frame);
    return end + 2;
  }
}

function joined(a: Uint8Array, b: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(a.length + b.length);
  bytes.set(a);
  bytes.set(b, a.length);
  return bytes;
}
