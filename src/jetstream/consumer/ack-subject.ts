/**
 * The reply subject of a delivery:
 * `<prefix>.<deliveries>.<stream sequence>.<consumer sequence>.<nanoseconds>.<pending>`.
 */
import { accountHash, type Latin1, utf8ToLatin1 } from "../../core/index.ts";
import { ByteWriter } from "../byte-writer.ts";
import type { Inbound, Outbound } from "../host.ts";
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
  const { domain, ackV2 } = stream.js.options;
  const scope = `${domain || "_"}.${accountHash(stream.account.name)}`;
  const v1 = utf8ToLatin1(`$JS.${kind}.${stream.name}.${consumer}.`);
  const v2 = utf8ToLatin1(`$JS.${kind}.${scope}.${stream.name}.${consumer}.`);
  return { v1, v2, used: ackV2 ? v2 : v1 };
}

export class AckSubjectWriter {
  readonly #out = new ByteWriter();
  readonly #prefixLength: number;

  constructor(prefix: Latin1) {
    this.#prefixLength = this.#out.text(prefix).length;
  }

  /** HOT PATH. Sets the reply subject of `into`, which is valid until the next call. */
  write(
    into: Outbound,
    stored: MessageView,
    deliveries: number,
    consumerSequence: number,
    pending: number,
  ): void {
    const out = this.#out;
    out.length = this.#prefixLength;
    out.decimal(deliveries).byte(DOT).decimal(stored.seq).byte(DOT);
    out.decimal(consumerSequence).byte(DOT);
    out.decimal(stored.time).decimal(stored.nanos, 6).byte(DOT).decimal(pending);
    into.setReply(out.bytes, 0, out.length);
  }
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
