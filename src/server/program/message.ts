/** Messages as a program sees them: read in place, decoded when asked. */
import type { Headers, HeadersInput } from "../../config/index.ts";
import { latin1, parseJson, utf8Bytes } from "../../core/index.ts";
import { MessageError } from "./errors.ts";

/** What a message carries: text is sent as UTF-8. */
export type Data = string | Uint8Array;

/** Sends answers: what a message came to. */
export interface Answerer {
  publish(subject: string, data?: Data, options?: { readonly headers?: HeadersInput }): unknown;
}

/** Where a message stands in the bytes that it came in: its header block, if any, and its data. */
export interface MessageBytes {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly dataStart: number;
  readonly end: number;
}

/** A message that a subscription or a request got. */
export class Message {
  readonly subject: string;
  /** Where an answer is expected; "" if nowhere. */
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

  /** The number behind `NATS/1.0`, such as 503 where nobody answers a request; 0 without one. */
  get status(): number {
    const { bytes, start, dataStart } = this.#at;
    if (dataStart === start) return 0;
    return Number(/^NATS\/1\.0 (\d{3})/.exec(latin1(bytes, start, start + 12))?.[1] ?? 0);
  }

  /** The data as text. */
  string(): string {
    return decoder.decode(this.data);
  }

  /** The data as the value that its JSON stands for. */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- as in the official client
  json<T = unknown>(): T {
    const parsed = parseJson(this.string());
    if (!parsed.ok) throw new SyntaxError(`the message on "${this.subject}" is no JSON`);
    return parsed.value as T;
  }

  /**
   * Answers a request. False: no answer was sent, as none is expected, the reply subject is not valid, the answer is larger than
   * `maxPayload`, or receivers are too far behind. A requester can cause these, so they do not throw.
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

/** `NATS/1.0`, a line for each header, an empty line. */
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

/** Lines that are no headers are passed over. */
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
