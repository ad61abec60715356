/** HOT PATH. Tells a stream's acknowledgement or refusal from the answer of a plain subscriber. */
import { json, latin1Bytes, printable, quoteText } from "../../core/index.ts";
import { textOf } from "../../storage/index.ts";
import type { Answer } from "../policy.ts";
import { API_ERROR } from "./requests.ts";

const PUB_ACK = json.struct("PubAck", {
  stream: json.string,
  domain: json.string,
  seq: json.uint64,
  duplicate: json.bool,
  count: json.uint64,
  error: json.nullable(API_ERROR),
});
const BATCH_REPORT = latin1Bytes('{"type":');
const FLOW_ACK = latin1Bytes('{"type":"ack","seq":');
const STREAM = latin1Bytes('{"stream":"');
const DOMAIN = latin1Bytes('","domain":"');
const SEQ = latin1Bytes('","seq":');
const [QUOTE, ZERO, NINE, CLOSE] = [34, 48, 57, 125];
const MAX_ANSWER_BYTES = 4096;
const MAX_TEXT = 256;
export const ACCOUNT_FULL = 10002;
const TOO_MANY_REQUESTS = 10167;
const SEALED = 10109;
/** Errors with status 400 that hold for all messages. */
const OF_STREAM = new Set([ACCOUNT_FULL, SEALED]);
/** A forbidden `Nats-Rollup` header has status 500, although only its message is at fault. */
const ROLLUP_FAILED = 10111;

/** Returns null if neither a stream nor a spool sent this answer. */
export function readPublishAck(bytes: Uint8Array, start: number, end: number): Answer | null {
  if (end - start > MAX_ANSWER_BYTES) return null;
  if (isUsualAck(bytes, start, end)) return "stream";
  const parsed = json.readStruct(textOf(bytes.subarray(start, end)), PUB_ACK);
  if (!parsed.ok) return null;
  const { stream = "", seq = 0, duplicate = false, error } = parsed.value;
  if (stream === "") return null;
  if (error === undefined && (seq > 0 || !duplicate)) return seq > 0 ? "stream" : null;
  const name = quoteText(stream.slice(0, MAX_TEXT));
  if (error === undefined) {
    const text = `stream ${name} remembers its Nats-Msg-Id, but has not stored it`;
    return { kind: "staleId", key: `${name} id`, text, stream };
  }
  const { err_code: code = 0, description = "" } = error;
  const isOfMessage = error.code === 400 ? !OF_STREAM.has(code) : code === ROLLUP_FAILED;
  return {
    kind: code === TOO_MANY_REQUESTS ? "busy" : isOfMessage ? "message" : "stream",
    key: `${name} ${code}`,
    text: `stream ${name} refuses it: ${printable(description.slice(0, MAX_TEXT))} (${code})`,
    stream,
    code,
  };
}

export interface BatchAnswer {
  /** Null if the stream has stored nothing new. */
  readonly outcome: Answer | null;
  readonly stream: string;
  /** The messages that the stream has taken, or undefined if it has seen no batch. */
  readonly count: number | undefined;
  readonly isDuplicate: boolean;
}

/** The place up to which a flow acknowledgement confirms its batch, or -1 for any other answer. */
export function readFlowAck(bytes: Uint8Array, start: number, end: number): number {
  return hasAt(bytes, start, end, FLOW_ACK) ? numberAt(bytes, start + FLOW_ACK.length, end) : -1;
}

/** The value of the digits with which `bytes[start, end)` begins. */
export function numberAt(bytes: Uint8Array, start: number, end: number): number {
  let value = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] as number;
    if (byte < ZERO || byte > NINE) break;
    value = 10 * value + byte - ZERO;
  }
  return value;
}

/** Returns null for a subscriber's answer, and for the reports that precede a batch's final answer. */
export function readBatchAnswer(bytes: Uint8Array, start: number, end: number): BatchAnswer | null {
  if (end - start > MAX_ANSWER_BYTES || hasAt(bytes, start, end, BATCH_REPORT)) return null;
  const parsed = json.readStruct(textOf(bytes.subarray(start, end)), PUB_ACK);
  if (!parsed.ok) return null;
  const { stream = "", count, duplicate = false } = parsed.value;
  const outcome = readPublishAck(bytes, start, end);
  if (outcome === null && (stream === "" || count === undefined)) return null;
  return { outcome, stream: stream.slice(0, MAX_TEXT), count, isDuplicate: duplicate };
}

/** The JetStream domain that an acknowledgement names, or "". */
export function domainOf(ack: Uint8Array): string {
  const parsed = json.readStruct(textOf(ack), PUB_ACK);
  return parsed.ok ? (parsed.value.domain ?? "") : "";
}

/** Matches `{"stream":"S","seq":1}`, with or without a domain, and creates no string. */
function isUsualAck(bytes: Uint8Array, start: number, end: number): boolean {
  if (!hasAt(bytes, start, end, STREAM)) return false;
  let at = quoteAfter(bytes, start + STREAM.length + 1, end);
  if (hasAt(bytes, at, end, DOMAIN)) at = quoteAfter(bytes, at + DOMAIN.length, end);
  if (!hasAt(bytes, at, end, SEQ)) return false;
  const digits = (at += SEQ.length);
  while (at < end && (bytes[at] as number) >= ZERO && (bytes[at] as number) <= NINE) at++;
  return at > digits && bytes[digits] !== ZERO && at === end - 1 && bytes[at] === CLOSE;
}

function quoteAfter(bytes: Uint8Array, from: number, end: number): number {
  let at = from;
  while (at < end && bytes[at] !== QUOTE) at++;
  return at;
}

/** Whether `bytes[at, end)` starts with `text`. */
export function hasAt(bytes: Uint8Array, at: number, end: number, text: Uint8Array): boolean {
  if (end - at < text.length) return false;
  for (let i = 0; i < text.length; i++) if (bytes[at + i] !== text[i]) return false;
  return true;
}
