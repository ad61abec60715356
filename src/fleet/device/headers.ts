/** Reads the headers of commands and answers, and builds those of results. */
import { appendHeader, getHeader, latin1, latin1Bytes, type Message } from "../../core/index.ts";
import {
  ERROR_CODE_HEADER,
  ERROR_HEADER,
  readRequest,
  type RequestTerms,
  type ResultState,
  STATE_HEADER,
  TRUNCATED_HEADER,
} from "../contract/request.ts";

/** The stream sequence of a request or result in the queue. It never leaves the queue. */
export const SEQUENCE_HEADER = "Frond-Sequence";
/** Names the store of a device whose subscribers got a command before the hub did. */
export const DELIVERED_HEADER = "Frond-Delivered";
/** Identifies a status. Its receipt repeats the header. */
export const STATUS_HEADER = "Frond-Id";
const [MAX_ERROR, MAX_ERROR_CODE] = [512, 32];

export interface Content {
  /** The header block as Latin-1 text, or "". */
  readonly header: string;
  readonly payload: Uint8Array;
}

/** The payload is valid only as long as the message. */
export function contentOf({ bytes, payloadStart, headerLength, size }: Message): Content {
  const start = payloadStart + headerLength;
  return {
    header: latin1(bytes, payloadStart, start),
    payload: bytes.subarray(start, payloadStart + size),
  };
}

export const headerBytes = (header: string): Uint8Array | null =>
  header === "" ? null : latin1Bytes(header);

/** People type these headers, so the name may have any letter case. */
const findHeader = (block: string, name: string): string | undefined =>
  new RegExp(`\\n${name}:[ \\t]*([^\\r\\n]*)`, "i").exec(block)?.[1];

/** Null for a plain command. */
export const termsOf = (header: string): RequestTerms | null =>
  readRequest((name) => findHeader(header, name)?.trim());

/** Tells the receipt of one status from all others, also of another hub. "" for any other message. */
export function receiptId(header: string): string {
  const time = getHeader(header, "Nats-Time-Stamp");
  return time === undefined ? "" : `${getHeader(header, "Nats-Sequence")} ${time}`;
}

/** The result of a request that has no answer, or an empty one. */
export function resultOf(state: ResultState, error?: string): Content {
  const header = appendHeader("", STATE_HEADER, state);
  return {
    header:
      error === undefined ? header : appendHeader(header, ERROR_HEADER, error.slice(0, MAX_ERROR)),
    payload: new Uint8Array(),
  };
}

export const marked = ({ header, payload }: Content, mark: string): Content => ({
  header: appendHeader(header, mark, "true"),
  payload,
});

/** No other header of the answer is kept, because the hub's stream would act on some. */
export function resultOfAnswer(answer: Content, attempts: number): Content {
  // A request that may have run in an earlier attempt must not be called expired.
  if (findHeader(answer.header, STATE_HEADER) === "expired")
    return attempts > 1
      ? resultOf("failed", "its handler ended without an answer, and then the request expired")
      : resultOf("expired", "it expired while its program was busy");
  const error = findHeader(answer.header, ERROR_HEADER);
  const code = findHeader(answer.header, ERROR_CODE_HEADER)?.slice(0, MAX_ERROR_CODE);
  const fullSize = findHeader(answer.header, TRUNCATED_HEADER) ?? "";
  let { header } = resultOf(error === undefined ? "done" : "failed", error);
  if (code !== undefined) header = appendHeader(header, ERROR_CODE_HEADER, code);
  if (/^\d{1,15}$/.test(fullSize)) header = appendHeader(header, TRUNCATED_HEADER, fullSize);
  return { header, payload: new Uint8Array(answer.payload) };
}

/** Cuts and marks the answer of a result that is larger than `limit`. */
export function cutResult(result: Content, limit: number): Content {
  const { payload } = result;
  if (result.header.length + payload.length <= limit || payload.length === 0) return result;
  const isMarked = getHeader(result.header, TRUNCATED_HEADER) !== undefined;
  const header = isMarked
    ? result.header
    : appendHeader(result.header, TRUNCATED_HEADER, `${payload.length}`);
  let end = Math.max(0, Math.floor(limit) - header.length);
  // Text stays valid UTF-8, whose characters have up to three continuation bytes.
  for (let i = 0; i < 3 && end > 0 && ((payload[end] ?? 0) & 0xc0) === 0x80; i++) end--;
  return { header, payload: payload.subarray(0, end) };
}
