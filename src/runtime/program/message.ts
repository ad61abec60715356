/** The messages that a program receives. Their data and headers are decoded on demand. */
import type { Headers, HeadersInput } from "../../config/index.ts";
import { latin1, parseJson, utf8Bytes } from "../../core/index.ts";
import { MessageError } from "./errors.ts";

/** A message payload. A string is sent as UTF-8. */
export type Data = string | Uint8Array;

/** The client that received a message, through which replies are published. */
export interface Answerer {
  publish(subject: string, data?: Data, options?: { readonly headers?: HeadersInput }): unknown;
}

/** The offsets of a message's header block and payload in the received bytes. */
export interface MessageBytes {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly dataStart: number;
  readonly end: number;
}

/** A message received by a subscription, or the reply to a request. */
export class Message {
  readonly subject: string;
  /** The reply subject; "" if there is none. */
  readonly reply: string;
  readonly #at: MessageBytes;
  readonly #answerer: Answerer;

  /** @internal */
  constructor(subject: string, reply: string, at: MessageBytes, answerer: Answerer) {
    this.subject = subject;
    this.reply = reply;
    this.#at = at;
    this.#answerer = answerer;
  }

  get data(): Uint8Array {
    const { bytes, dataStart, end } = this.#at;
    return bytes.subarray(dataStart, end);
  }

  get headers(): Headers {
    const { bytes, start, dataStart } = this.#at;
    return parseHeaders(bytes.subarray(start, dataStart));
  }

  /** The status code in the header block, such as 503 for no responders; 0 if there is none. */
  get status(): number {
    const { bytes, start, dataStart } = this.#at;
    if (dataStart === start) return 0;
    return Number(/^NATS\/1\.0 (\d{3})/.exec(latin1(bytes, start, start + 12))?.[1] ?? 0);
  }

  /** The payload decoded as UTF-8. */
  string(): string {
    return decoder.decode(this.data);
  }

  /** The payload parsed as JSON. Throws a `SyntaxError` if it is not valid JSON. */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- as in the official client
  json<T = unknown>(): T {
    const parsed = parseJson(this.string());
    if (!parsed.ok) throw new SyntaxError(`the message on "${this.subject}" is not valid JSON`);
    return parsed.value as T;
  }

  /**
   * Replies to a request. Returns false if nothing was sent: the reply subject is missing or
   * invalid, the reply exceeds `maxPayload`, or too much output is pending. A requester can cause
   * these cases, so they do not throw.
   */
  respond(data?: Data, options: { readonly headers?: HeadersInput } = {}): boolean {
    if (this.reply === "") return false;
    try {
      this.#answerer.publish(this.reply, data, options);
      return true;
    } catch (error) {
      const code = error instanceof MessageError ? error.code : "";
      if (code === "BAD_SUBJECT" || code === "MAX_PAYLOAD" || code === "MAX_PENDING") return false;
      throw error;
    }
  }
}

const decoder = new TextDecoder();

const isHeader = (name: string, value: string): boolean =>
  /^[!-9;-~]+$/.test(name) && !/[\r\n]/.test(value);

/** Encodes a header block: `NATS/1.0`, one line per header, and an empty line. */
export function headerBlock(headers: HeadersInput): Uint8Array {
  let text = "NATS/1.0\r\n";
  for (const [name, values] of Object.entries(headers)) {
    for (const value of typeof values === "string" ? [values] : values) {
      if (!isHeader(name, value)) {
        throw new TypeError(`a header cannot hold ${JSON.stringify(`${name}: ${value}`)}`);
      }
      text += `${name}: ${value}\r\n`;
    }
  }
  return utf8Bytes(`${text}\r\n`);
}

/** Parses a header block and skips invalid lines. */
export function parseHeaders(block: Uint8Array): Headers {
  const headers = new Map<string, string[]>();
  for (const line of decoder.decode(block).split("\r\n").slice(1)) {
    const colon = line.indexOf(":");
    if (colon <= 0) continue;
    const name = line.slice(0, colon);
    const value = line.slice(colon + 1).trim();
    if (!isHeader(name, value)) continue;
    const values = headers.get(name);
    if (values === undefined) headers.set(name, [value]);
    else values.push(value);
  }
  return headers;
}
