/** A message of a stream, from each of the three forms in which a hub returns one. */
import type { Msg } from "@nats-io/transport-node";

/** Finds headers on demand. The client's parser costs more than all the rest of a scan. */
export class HeaderBlock {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  get(name: string): string | undefined {
    return this.#valueAt(this.text.indexOf(`\n${name}:`), name);
  }

  /** The hub appends its own headers to those of the publisher. */
  last(name: string): string | undefined {
    return this.#valueAt(this.text.lastIndexOf(`\n${name}:`), name);
  }

  has(name: string): boolean {
    return this.text.includes(`\n${name}:`);
  }

  #valueAt(at: number, name: string): string | undefined {
    if (at < 0) return undefined;
    return this.text.slice(at + name.length + 2, this.text.indexOf("\n", at + 1)).trim();
  }
}

export interface Stored {
  readonly subject: string;
  readonly seq: number;
  /** By the hub's clock, in milliseconds since 1970. */
  readonly time: number;
  /** Of the payload. */
  readonly size: number;
  /** May be empty unless the range asks for payloads. */
  readonly data: Uint8Array;
  readonly headers: HeaderBlock;
}

const NO_DATA = new Uint8Array();
const decoder = new TextDecoder();

/** The client keeps the received bytes in `_rdata`. Without that member, this uses the parsed headers. */
export function headerBlockOf(msg: Msg, size = msg.data.length): HeaderBlock {
  const { _rdata: raw } = msg as { _rdata?: Uint8Array };
  if (raw !== undefined)
    return new HeaderBlock(decoder.decode(size === 0 ? raw : raw.subarray(0, -size)));
  const lines = [...(msg.headers ?? [])].flatMap(([name, values]) =>
    values.map((value) => `\n${name}: ${value}`),
  );
  return new HeaderBlock(`${lines.join("")}\n`);
}

/** The answer of `STREAM.MSG.GET`. */
export interface Encoded {
  readonly subject: string;
  readonly seq: number;
  readonly time: string;
  readonly hdrs?: string;
  readonly data?: string;
}

export function fromEncoded({ subject, seq, time, hdrs = "", data: text = "" }: Encoded): Stored {
  const data = Buffer.from(text, "base64");
  const headers = new HeaderBlock(Buffer.from(hdrs, "base64").toString());
  return { subject, seq, time: Date.parse(time), size: data.length, data, headers };
}

export const fromDirect = ({ data }: Msg, headers: HeaderBlock): Stored => ({
  subject: headers.last("Nats-Subject") ?? "",
  seq: Number(headers.last("Nats-Sequence")),
  time: Date.parse(headers.last("Nats-Time-Stamp") ?? ""),
  size: data.length,
  data,
  headers,
});

export function fromDelivery(msg: Msg, seq: number, time: number, withPayload: boolean): Stored {
  const data = withPayload ? msg.data : NO_DATA;
  const headers = headerBlockOf(msg, data.length);
  const size = withPayload ? data.length : Number(headers.last("Nats-Msg-Size")) || 0;
  return { subject: msg.subject, seq, time, size, data, headers };
}
