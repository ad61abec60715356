/** A message on its way into a stream, and the headers that the stream acts on. */
import {
  latin1,
  type Latin1,
  latin1Bytes,
  latin1ToUtf8,
  type Millis,
  NO_SPOOL,
  parseDuration,
  repeatAge,
  utf8ToLatin1,
} from "../../../core/index.ts";
import { decode, record, text } from "../../base/codec.ts";
import { ApiError } from "../../base/errors.ts";
import type { Inbound } from "../../base/host.ts";
import { REQUIRED_API_LEVEL } from "../../base/headers.ts";
import { type MessageStore, MessageView } from "../../store/index.ts";

/** Each value is empty if its header is missing. */
class PublishHeaders {
  msgId: Latin1 = "";
  expectedStream: Latin1 = "";
  expectedLastSeq: Latin1 = "";
  expectedLastSubjectSeq: Latin1 = "";
  expectedSubject: Latin1 = "";
  expectedLastMsgId: Latin1 = "";
  rollup: Latin1 = "";
  ttl: Latin1 = "";
  increment: Latin1 = "";
  batchId: Latin1 = "";
  schedule: Latin1 = "";
  scheduleNext: Latin1 = "";
  scheduler: Latin1 = "";
  streamSource: Latin1 = "";
  requestInfo: Latin1 = "";
  requiredLevel: Latin1 = "";
}

/** Stands for every message that has none of these headers. */
export const NO_HEADERS: Readonly<PublishHeaders> = new PublishHeaders();

const HEADER_NAMES: Readonly<Record<keyof PublishHeaders, string>> = {
  msgId: "Nats-Msg-Id",
  expectedStream: "Nats-Expected-Stream",
  expectedLastSeq: "Nats-Expected-Last-Sequence",
  expectedLastSubjectSeq: "Nats-Expected-Last-Subject-Sequence",
  expectedSubject: "Nats-Expected-Last-Subject-Sequence-Subject",
  expectedLastMsgId: "Nats-Expected-Last-Msg-Id",
  rollup: "Nats-Rollup",
  ttl: "Nats-TTL",
  increment: "Nats-Incr",
  batchId: "Nats-Batch-Id",
  schedule: "Nats-Schedule",
  scheduleNext: "Nats-Schedule-Next",
  scheduler: "Nats-Scheduler",
  streamSource: "Nats-Stream-Source",
  requestInfo: "Nats-Request-Info",
  requiredLevel: REQUIRED_API_LEVEL,
};

const KNOWN = Object.entries(HEADER_NAMES).map(([member, name]) => ({
  member: member as keyof PublishHeaders,
  name: latin1Bytes(`${name}:`),
}));

const [LF, CR, SPACE, CAPITAL_N] = [10, 13, 32, 78];

/** HOT PATH. Reads the block in one pass. Of two headers with the same name, the first counts. */
export function readHeaders(
  view: Pick<MessageView, "headerBytes" | "headerStart" | "headerEnd">,
): Readonly<PublishHeaders> {
  const { headerBytes: bytes, headerEnd: end } = view;
  let headers: PublishHeaders | null = null;
  let seen = 0;
  for (let line = lineEnd(bytes, view.headerStart, end) + 2; line < end;) {
    const stop = lineEnd(bytes, line, end);
    const index = bytes[line] === CAPITAL_N ? indexOfName(bytes, line, stop) : -1;
    const known = index < 0 || (seen & (1 << index)) !== 0 ? undefined : KNOWN[index];
    if (known !== undefined) {
      seen |= 1 << index;
      let start = line + known.name.length;
      while (start < stop && bytes[start] === SPACE) start++;
      headers ??= new PublishHeaders();
      headers[known.member] = latin1(bytes, start, stop);
    }
    line = stop + 2;
  }
  return headers ?? NO_HEADERS;
}

function lineEnd(bytes: Uint8Array, from: number, end: number): number {
  // A line end has two bytes, so examining every second byte finds it.
  for (let at = from + 1; at < end; at += 2) {
    const byte = bytes[at] as number;
    if (byte > CR) continue;
    if (byte === LF && bytes[at - 1] === CR) return at - 1;
    if (byte === CR && at + 1 < end && bytes[at + 1] === LF) return at;
  }
  return end;
}

function indexOfName(bytes: Uint8Array, start: number, end: number): number {
  for (let index = 0; index < KNOWN.length; index++) {
    const { name } = KNOWN[index] as (typeof KNOWN)[number];
    if (start + name.length > end) continue;
    // The names differ at their ends.
    let at = name.length - 1;
    while (at >= 0 && bytes[start + at] === name[at]) at--;
    if (at < 0) return index;
  }
  return -1;
}

export function headerText(view: MessageView): Latin1 {
  return latin1(view.headerBytes, view.headerStart, view.headerEnd);
}

export const TTL_NEVER = -1;
export const TTL_INVALID = -2;

/** The seconds of a `Nats-TTL` value: 0 for none, `TTL_NEVER` or `TTL_INVALID`. */
export function parseTtl(value: string): number {
  if (value === "") return 0;
  if (value.toLowerCase() === "never") return TTL_NEVER;
  const millis = parseDuration(value);
  if (typeof millis === "number") return millis < 1000 ? TTL_INVALID : Math.floor(millis / 1000);
  return /^\d{1,19}$/.test(value) ? Number(value) : TTL_INVALID;
}

const CLIENT_INFO = record("ClientInfo", { reply: text });

/** A service import replaces the reply subject, and keeps some originals in the client info. */
export function originalReply(requestInfo: Latin1): Latin1 {
  try {
    return utf8ToLatin1(decode(latin1ToUtf8(requestInfo), CLIENT_INFO).reply);
  } catch (cause) {
    if (cause instanceof ApiError) return "";
    throw cause;
  }
}

/** Who made a message. Only a client's message is subject to all checks. */
export type Origin = "client" | "source" | "mirror" | "server";

export class Publication {
  /** After a successful write, `view.seq` is the message's sequence. */
  readonly view = new MessageView();
  headers = NO_HEADERS;
  origin: Origin = "client";
  /** The sequence of the earlier message with the same id, or 0. */
  duplicateOf = 0;
  /** For a delete marker, the sequence of the message that expired; otherwise 0. */
  expiredSeq = 0;
  /** The new total, if this is an increment of a counter. */
  counter = "";
  /** The message as it has arrived, while it is being handled. */
  request: Inbound | null = null;

  /** HOT PATH. Call this after the view has been filled. */
  begin(origin: Origin): this {
    const { view } = this;
    this.origin = origin;
    this.duplicateOf = this.expiredSeq = 0;
    this.counter = "";
    this.request = null;
    this.headers = view.headerStart === view.headerEnd ? NO_HEADERS : readHeaders(view);
    return this;
  }

  /** The age that a spool has given a message that it may have sent before. Otherwise negative. */
  get repeatAge(): Millis {
    if (this.request === null) return NO_SPOOL;
    const { bytes, replyStart, replyEnd, payloadStart, headerLength } = this.request;
    const age = repeatAge(bytes, replyStart, replyEnd);
    if (age !== NO_SPOOL) return age;
    const { requestInfo } = readHeaders({
      headerBytes: bytes,
      headerStart: payloadStart,
      headerEnd: payloadStart + headerLength,
    });
    const reply = latin1Bytes(requestInfo === "" ? "" : originalReply(requestInfo));
    return repeatAge(reply, 0, reply.length);
  }

  get headerSize(): number {
    return this.view.headerEnd - this.view.headerStart;
  }

  get payloadSize(): number {
    return this.view.payloadEnd - this.view.payloadStart;
  }

  sizeIn(store: MessageStore): number {
    const { subjectStart, subjectEnd } = this.view;
    return store.sizeOf(subjectEnd - subjectStart, this.headerSize, this.payloadSize);
  }

  setSubject(subject: Latin1): void {
    this.view.subjectBytes = latin1Bytes(subject);
    this.view.subjectStart = 0;
    this.view.subjectEnd = subject.length;
  }

  /** Replaces the header block by what `edit` makes of it. */
  editHeader(edit: (block: Latin1) => string): void {
    const { view } = this;
    view.headerBytes = latin1Bytes(edit(headerText(view)));
    view.headerStart = 0;
    view.headerEnd = view.headerBytes.length;
    this.headers = readHeaders(view);
  }

  setPayload(payload: Uint8Array): void {
    this.view.payloadBytes = payload;
    this.view.payloadStart = 0;
    this.view.payloadEnd = payload.length;
  }

  /** A copy that owns its bytes. */
  clone(): Publication {
    const { view } = this;
    const copy = new Publication();
    const header = latin1Bytes(headerText(view));
    copy.view.set(latin1Bytes(view.subject()), header, new Uint8Array(view.payload()));
    copy.headers = this.headers;
    return copy;
  }
}
