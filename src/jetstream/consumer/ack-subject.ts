/**
 * The reply subject of a delivery:
 * `<prefix>.<deliveries>.<stream sequence>.<consumer sequence>.<nanoseconds>.<pending>`.
 */
import { type Latin1, latin1Bytes, utf8ToLatin1 } from "../../core/index.ts";
import type { Inbound, Outbound } from "../base/host.ts";
import type { MessageView } from "../store/index.ts";
import type { Stream } from "../stream/stream.ts";

const DOT = 46;
const ZERO = 48;

/** The prefixes of one consumer's subjects under `$JS.ACK` or `$JS.FC`, with their final dot. */
export interface Prefixes {
  readonly v1: Latin1;
  /** With the domain and a hash of the account. */
  readonly v2: Latin1;
  /** The one that the server sends. Both are always accepted. */
  readonly used: Latin1;
}

export function prefixesOf(kind: "ACK" | "FC", stream: Stream, consumer: string): Prefixes {
  const { domain, ackV2 } = stream.options;
  const scope = `${domain || "_"}.${stream.account.hash}`;
  const v1 = utf8ToLatin1(`$JS.${kind}.${stream.name}.${consumer}.`);
  const v2 = utf8ToLatin1(`$JS.${kind}.${scope}.${stream.name}.${consumer}.`);
  return { v1, v2, used: ackV2 ? v2 : v1 };
}

/** Five numbers of at most 22 digits, and their dots. */
const MAX_NUMBERS_LENGTH = 5 * 23;
const NANOS_DIGITS = 6;
const MAX_INT32 = 0x7fff_ffff;

export class AckSubjectWriter {
  readonly #bytes: Uint8Array;
  readonly #prefixLength: number;
  /** The digits of the last message's milliseconds, which its neighbours mostly share. */
  readonly #millisDigits = new Uint8Array(16);
  #millisLength = 0;
  #millis = -1;

  constructor(prefix: Latin1) {
    this.#prefixLength = prefix.length;
    this.#bytes = new Uint8Array(prefix.length + MAX_NUMBERS_LENGTH);
    this.#bytes.set(latin1Bytes(prefix));
  }

  /** HOT PATH. Sets the reply subject of `into`, which is valid until the next call. */
  write(
    into: Outbound,
    stored: MessageView,
    deliveries: number,
    consumerSequence: number,
    pending: number,
  ): void {
    const bytes = this.#bytes;
    const digits = this.#millisDigits;
    if (stored.time !== this.#millis) {
      this.#millis = stored.time;
      this.#millisLength = putDecimal(digits, 0, Math.max(0, stored.time));
    }
    let at = putDecimal(bytes, this.#prefixLength, deliveries);
    bytes[at] = DOT;
    at = putDecimal(bytes, at + 1, stored.seq);
    bytes[at] = DOT;
    at = putDecimal(bytes, at + 1, consumerSequence);
    bytes[at++] = DOT;
    for (let i = 0; i < this.#millisLength; i++) bytes[at++] = digits[i] as number;
    at = putDigits(bytes, at, stored.nanos, NANOS_DIGITS);
    bytes[at] = DOT;
    into.setReply(bytes, 0, putDecimal(bytes, at + 1, pending));
  }
}

/** Writes a non-negative integer and returns where it ends. */
function putDecimal(bytes: Uint8Array, at: number, value: number): number {
  if (value > MAX_INT32) {
    const low = value % 1e9;
    return putDigits(bytes, putDecimal(bytes, at, (value - low) / 1e9), low, 9);
  }
  let count = 1;
  for (let power = 10; power <= value; power *= 10) count++;
  return putDigits(bytes, at, value, count);
}

/** In the profile of a pull consumer, this is faster than the shared `putNumber`. */
function putDigits(bytes: Uint8Array, at: number, value: number, count: number): number {
  for (let i = at + count - 1, rest = value | 0; i >= at; i--) {
    const next = (rest / 10) | 0;
    bytes[i] = ZERO + rest - next * 10;
    rest = next;
  }
  return at + count;
}

/** The numbers of a received acknowledgement. One instance is reused. */
export class AckSubject {
  deliveries = 0;
  sequence = 0;
  consumerSequence = 0;
  #at = 0;

  /** HOT PATH. False if a token is not a number or the stream sequence is 0. */
  read(message: Inbound, prefixLength: number): boolean {
    this.#at = message.subjectStart + prefixLength;
    this.deliveries = this.#number(message);
    this.sequence = this.#number(message);
    this.consumerSequence = this.#number(message);
    return this.deliveries >= 0 && this.sequence > 0 && this.consumerSequence >= 0;
  }

  #number({ bytes, subjectEnd }: Inbound): number {
    let value = 0;
    for (let at = this.#at; at < subjectEnd; at++) {
      const digit = (bytes[at] as number) - ZERO;
      if (digit >= 0 && digit <= 9) value = value * 10 + digit;
      else if (digit !== DOT - ZERO) break;
      else {
        this.#at = at + 1;
        return value;
      }
    }
    return -1;
  }
}
