/** The stored forms of a retained message. `docs/internals/formats.md` describes them. */
import { decodeSignature, json, type Latin1, utf8Text, utf8ToLatin1 } from "../../core/index.ts";
import { headerBlock, headerValue } from "../messages/headers.ts";
import { topicOfSubject } from "../messages/topic.ts";
import { RETAIN } from "../packets/codes.ts";
import type { RetainedMessage } from "./retained-index.ts";

const OPENING_BRACE = 123;
const { record, string, uint8 } = json;
/** The payload that nats-server 2.9 and 2.10 store. `msg` is in base64. */
const JSON_FORM = record("RetainedMessage", {
  origin: string,
  subject: string,
  msg: string,
  flags: uint8,
  source: string,
});

export interface RetainedRecord extends RetainedMessage {
  /** Without the stream's prefix. */
  readonly subject: Latin1;
}

interface RetainedFacts {
  readonly subject: Latin1;
  readonly qos: number;
  /** The hash of the name of the server where it was published, and the user there or "". */
  readonly origin: string;
  readonly author: string;
}

const optionalLine = (name: string, value: string): string =>
  value === "" || /[\r\n]/.test(value) ? "" : `${name}:${utf8ToLatin1(value)}\r\n`;

export function retainedHeader(
  { subject, qos, origin, author }: RetainedFacts,
  isCleared: boolean,
  lines = "",
): string {
  const flags = `${isCleared ? "-" : ""}${qos * 2 + RETAIN}`;
  return headerBlock(
    `Nmqtt-RTopic:${topicOfSubject(subject) ?? ""}\r\nNmqtt-RFlags:${flags}\r\n` +
      optionalLine("Nmqtt-ROrigin", origin) +
      optionalLine("Nmqtt-RSource", author) +
      lines,
  );
}

/** A header without the lines that only brokers read. It is empty for a message without properties. */
export function deliveredHeader(header: string): string {
  const rest = header.replace(/^Nmqtt-R(Topic|Flags|Origin|Source):.*\r\n/gm, "");
  return rest === headerBlock("") ? "" : rest;
}

/**
 * Converts a JSON record into the form with headers, and returns any other message unchanged. The
 * record's own subject counts only where the stream has none, because a source may have changed it.
 */
export function readRetained(stored: RetainedRecord): RetainedRecord {
  const { header, payload: bytes } = stored;
  if (bytes[0] !== OPENING_BRACE || headerValue(header, "Nmqtt-RFlags") !== "") return stored;
  const read = json.readStruct(utf8Text(bytes), JSON_FORM);
  if (!read.ok) return stored;
  const { origin, subject: named, msg, flags, source } = read.value;
  const payload = decodeSignature(msg);
  if (named === "" || (flags & RETAIN) === 0 || payload === null) return stored;
  const subject = stored.subject || utf8ToLatin1(named);
  if (/[ \t\r\n]/.test(subject)) return stored;
  const facts = { subject, qos: Math.min(2, (flags >> 1) & 3), origin, author: source };
  return { subject, header: retainedHeader(facts, payload.length === 0), payload };
}
