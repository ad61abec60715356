/** HOT PATH. Copies a record, and adds a time to its headers or its payload. */
import { DEFAULT_TIME_KEY, latin1, latin1Bytes, putLineEnd } from "../../core/index.ts";
import { ByteWriter } from "../../storage/index.ts";
import { hasAt } from "../hub/publish-ack.ts";
import { hasValidHeader, SpoolRecord, STATUS_LINE } from "../record.ts";
import { isSpace, kindOf, skipSpace } from "./payload-kind.ts";
import type { Micros } from "./spans.ts";

const [LF, QUOTE, DOLLAR, COMMA, BACKSLASH, LOWER_F, CLOSE_OBJECT] = [10, 34, 36, 44, 92, 102, 125];
const LOWER_CASE_BIT = 32;
const MQTT_STATE = latin1Bytes("$MQTT.");
const VALUE_MEMBER = new ByteWriter().text(',"value":');
/** For each byte of a text, the letter that follows the backslash in a JSON string, or 0. */
const ESCAPES = Uint8Array.from({ length: 256 }, (_, byte) =>
  '"\\nrt'.charCodeAt('"\\\n\r\t'.indexOf(String.fromCharCode(byte))),
);
const TIME_HEADER = /\nFrond-Time:([^\r]*)/i;
const UNCERTAIN_HEADER = /\nFrond-Time-Uncertain: *true/i;
const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{1,9})?(?:Z|[+-]\d\d:\d\d)$/;
/** What follows the key in a payload to which a spool has added the time, and its greatest length. */
const STAMPED = /^([\dT:-]{19}\.\d{6}Z)"(,"time_uncertain":true)?/;
const STAMPED_BYTES = 50;
const GENERATED_ID = /\nNats-Msg-Id: [~\dA-Za-z][\dA-Za-z]{9}\d+(?:-\d+)?\r/;
/** The two lengths in a record's control line grow by less than this. */
const LENGTHS_ROOM = 16;

type Format = (time: string, isUncertain: boolean) => string;

const asHeader: Format = (time, isUncertain) =>
  `Frond-Time: ${time}\r\n${isUncertain ? "Frond-Time-Uncertain: true\r\n" : ""}`;
const asMember =
  (key: string): Format =>
  (time, isUncertain) =>
    `{"${key}":"${time}"${isUncertain ? ',"time_uncertain":true' : ""}`;

const putTwoDigits = (view: DataView, at: number, value: number): void =>
  view.setUint16(at, 0x3030 + ((value / 10) << 8) + (value % 10));

/** The bytes of a time in one format. Within an hour, only the last digits are written anew. */
class TimeText {
  readonly #format: Format;
  readonly #text = new ByteWriter();
  #hour: Micros = NaN;
  #isUncertain = false;
  #minutesAt = 0;

  constructor(format: Format) {
    this.#format = format;
  }

  of(time: Micros, isUncertain: boolean): ByteWriter {
    const isSameHour = time >= this.#hour && time < this.#hour + 3.6e9;
    if (!isSameHour || isUncertain !== this.#isUncertain) {
      this.#hour = Math.floor(time / 3.6e9) * 3.6e9;
      this.#isUncertain = isUncertain;
      const date = new Date(this.#hour / 1000).toISOString().replace("Z", "000Z");
      const text = this.#format(date, isUncertain);
      this.#minutesAt = text.indexOf("00:00.");
      this.#text.reset().text(text);
    }
    const { view } = this.#text;
    const seconds = ((time - this.#hour) / 1e6) | 0;
    const micros = (time - this.#hour - seconds * 1e6) | 0;
    const at = this.#minutesAt;
    putTwoDigits(view, at, (seconds / 60) | 0);
    putTwoDigits(view, at + 3, seconds % 60);
    putTwoDigits(view, at + 6, (micros / 10_000) | 0);
    putTwoDigits(view, at + 8, ((micros / 100) | 0) % 100);
    putTwoDigits(view, at + 10, micros % 100);
    return this.#text;
  }

  /** For a time that an earlier spool has written. */
  given(time: string, isUncertain: boolean): ByteWriter {
    this.#hour = NaN;
    return this.#text.reset().text(this.#format(time, isUncertain));
  }
}

export class TimeWriter {
  /** The JSON member for the time. */
  readonly key: string;
  readonly #copy = new SpoolRecord();
  readonly #buffer = new ByteWriter();
  readonly #header = new TimeText(asHeader);
  readonly #member: TimeText;
  /** How a payload begins to which an earlier spool has added the time. */
  readonly #stamps: readonly Uint8Array[];

  constructor(key = DEFAULT_TIME_KEY) {
    this.key = key;
    this.#member = new TimeText(asMember(key));
    this.#stamps = [...new Set([key, DEFAULT_TIME_KEY])].map((one) => latin1Bytes(`{"${one}":"`));
  }

  /** Returns the record itself if it must not change, or a copy that is valid until the next call. */
  write(
    record: SpoolRecord,
    mode: "header" | "json",
    time: Micros,
    isUncertain: boolean,
  ): SpoolRecord {
    const { bytes, subjectStart, payloadStart } = record;
    // Servers read the payloads on subjects such as `$JS.API.>`, `$KV.>` and `$O.>`.
    const isOfServer = bytes[subjectStart] === DOLLAR;
    if (isOfServer && hasAt(bytes, subjectStart, record.subjectEnd, MQTT_STATE)) return record;
    const start = payloadStart + record.headerLength;
    const end = payloadStart + record.size;
    const kind = mode === "json" && !isOfServer ? kindOf(bytes, start, end, this.key) : "binary";
    if (kind === "timed") return record;
    const header = mayHaveTime(record) ? latin1(bytes, payloadStart, start) : "";
    const first = header === "" ? undefined : TIME_HEADER.exec(header)?.[1]?.trim();
    if (kind === "binary" || kind === "occupied") {
      if (first !== undefined || !hasValidHeader(record)) return record;
      const lines = this.#fromPayload(record, this.#header);
      return this.#withHeader(record, lines ?? this.#header.of(time, isUncertain));
    }
    const member =
      first !== undefined && RFC_3339.test(first)
        ? this.#member.given(first, UNCERTAIN_HEADER.test(header))
        : (this.#fromPayload(record, this.#member) ?? this.#member.of(time, isUncertain));
    if (kind === "text") return this.#withText(record, member, start, end);
    const from = skipSpace(bytes, start, end);
    return kind === "object"
      ? this.#withMembers(record, member, from + 1, end)
      : this.#withValue(record, member, from, end);
  }

  /** The time from an earlier spool with `json`. That spool has also given the message its ID. */
  #fromPayload(record: SpoolRecord, form: TimeText): ByteWriter | null {
    if (record.addedBytes > 0) return null;
    const { bytes, payloadStart, headerLength } = record;
    const end = payloadStart + record.size;
    for (const stamp of this.#stamps) {
      if (!hasAt(bytes, payloadStart + headerLength, end, stamp)) continue;
      const at = payloadStart + headerLength + stamp.length;
      const [, time, mark] =
        STAMPED.exec(latin1(bytes, at, Math.min(end, at + STAMPED_BYTES))) ?? [];
      if (time === undefined) continue;
      // Under another key, the time may be a sensor's own.
      const isOfSpool =
        stamp === this.#stamps[0] ||
        GENERATED_ID.test(latin1(bytes, payloadStart, payloadStart + headerLength));
      if (isOfSpool) return form.given(time, mark !== undefined);
    }
    return null;
  }

  /** The generated ID stays the last header, where `MessageIds` expects it. */
  #withHeader(record: SpoolRecord, lines: ByteWriter): SpoolRecord {
    const { payloadStart, headerLength, size } = record;
    const copy = this.#copy;
    const idBytes = Math.min(record.addedBytes, headerLength - STATUS_LINE.length - 2);
    const split = payloadStart + headerLength - 2 - idBytes;
    let at = this.#begin(record, headerLength + lines.length, size + lines.length, idBytes);
    at = copy.put(at, record.view, payloadStart, split);
    at = copy.put(at, lines.view, 0, lines.length);
    copy.put(at, record.view, split, payloadStart + size);
    return copy;
  }

  /** `from` follows the object's opening bracket. */
  #withMembers(record: SpoolRecord, member: ByteWriter, from: number, end: number): SpoolRecord {
    const copy = this.#copy;
    const commas = record.bytes[skipSpace(record.bytes, from, end)] === CLOSE_OBJECT ? 0 : 1;
    const at = this.#beginJson(record, member, commas + end - from);
    copy.bytes[at] = COMMA;
    copy.put(at + commas, record.view, from, end);
    return copy;
  }

  #withValue(record: SpoolRecord, member: ByteWriter, from: number, end: number): SpoolRecord {
    let to = end;
    while (isSpace(record.bytes[to - 1] as number)) to--;
    this.#copy.put(this.#beginValue(record, member, to - from), record.view, from, to);
    return this.#copy;
  }

  #withText(record: SpoolRecord, member: ByteWriter, start: number, end: number): SpoolRecord {
    const text = record.bytes;
    let length = end - start + 2;
    for (let i = start; i < end; i++) if (ESCAPES[text[i] as number] !== 0) length++;
    let at = this.#beginValue(record, member, length);
    const { bytes } = this.#copy;
    bytes[at++] = QUOTE;
    for (let i = start; i < end; i++) {
      const escape = ESCAPES[text[i] as number] as number;
      if (escape !== 0) bytes[at++] = BACKSLASH;
      bytes[at++] = escape || (text[i] as number);
    }
    bytes[at] = QUOTE;
    return this.#copy;
  }

  /** Writes everything around a `value` of this length, and returns where that goes. */
  #beginValue(record: SpoolRecord, member: ByteWriter, length: number): number {
    let at = this.#beginJson(record, member, VALUE_MEMBER.length + length + 1);
    at = this.#copy.put(at, VALUE_MEMBER.view, 0, VALUE_MEMBER.length);
    this.#copy.bytes[at + length] = CLOSE_OBJECT;
    return at;
  }

  /** Writes everything up to the time, and returns where the `rest` of the payload goes. */
  #beginJson(record: SpoolRecord, member: ByteWriter, rest: number): number {
    const { payloadStart, headerLength, addedBytes } = record;
    let at = this.#begin(record, headerLength, headerLength + member.length + rest, addedBytes);
    at = this.#copy.put(at, record.view, payloadStart, payloadStart + headerLength);
    return this.#copy.put(at, member.view, 0, member.length);
  }

  /** Writes everything but headers and payload, and returns where those go. */
  #begin(record: SpoolRecord, headerLength: number, size: number, idBytes: number): number {
    const copy = this.#copy;
    const room = record.payloadStart - record.start + LENGTHS_ROOM + size + 2;
    copy.reserve(room, this.#buffer);
    copy.resizedFrom(record, headerLength, size, idBytes);
    putLineEnd(copy.bytes, copy.end - 2);
    return copy.payloadStart;
  }
}

/** Whether one of the publisher's headers begins with an F. */
function mayHaveTime({ bytes, payloadStart, headerLength, addedBytes }: SpoolRecord): boolean {
  for (let at = payloadStart + headerLength - addedBytes - 2; at > payloadStart; at--)
    if (bytes[at - 1] === LF && ((bytes[at] as number) | LOWER_CASE_BIT) === LOWER_F) return true;
  return false;
}
