/** The two kinds of record in a command queue. `docs/formats.md` describes the format. */
import { json, type Latin1, latin1, utf8Bytes } from "../../core/index.ts";
import {
  ByteReader,
  ByteWriter,
  MalformedError,
  StorageError,
  textOf,
} from "../../storage/index.ts";

const FORMAT_VERSION = 1;
const [COMMAND, STATE] = [1, 2];

export interface CommandRecord {
  /** The state's `downtime` when it arrived. */
  readonly downtime: number;
  /** When the hub stored it, by the hub's clock. */
  readonly hubTime: number;
  readonly subject: Latin1;
  /** The header block with its final empty line; empty if there are no headers. */
  readonly header: Uint8Array;
  readonly payload: Uint8Array;
}

const { int } = json;
const STATE_JSON = json.record("state", {
  stream: json.string,
  first_seq: int,
  last_seq: int,
  last_time: int,
  min_time: int,
  max_time: int,
  recent: json.listOf(int),
  floor_seq: int,
  /** The device's date at the save. */
  date: int,
  /** The earliest that the hub's time can have been then, or 0. */
  hub_time: int,
  /** The total time between runs by the device's dates, and the part before the hub last told its time. */
  downtime: int,
  checked_downtime: int,
  /** The acknowledgement subject of a delivery that a full queue has postponed, or "". */
  held_ack: json.string,
  /** In milliseconds. 0 means that the hub has not told it, and -1 that there is no limit. */
  max_age: int,
  delivered: int,
  discarded_max_age: int,
  discarded_ttl: int,
  /** The bytes of the status budget that are used up. */
  status_debt: int,
});

type State = json.ValueOf<typeof STATE_JSON>;
export const emptyState = (): State => STATE_JSON.zero();

const begin = (kind: number): ByteWriter => new ByteWriter().byte(FORMAT_VERSION).byte(kind);

export function encodeCommand({
  downtime,
  hubTime,
  subject,
  header,
  payload,
}: CommandRecord): Uint8Array {
  const head = begin(COMMAND)
    .varint(downtime)
    .varint(hubTime)
    .varint(subject.length)
    .varint(header.length);
  return head.text(subject).put(header).put(payload).written();
}

export const encodeState = (state: State): Uint8Array =>
  begin(STATE)
    .put(utf8Bytes(JSON.stringify(state)))
    .written();

/** Null for a malformed record. Throws a `StorageError` for a newer format. */
export function decode(bytes: Uint8Array): CommandRecord | State | null {
  const reader = new ByteReader(bytes);
  try {
    if (reader.byte() > FORMAT_VERSION)
      throw new StorageError("version", "it was written by a newer Frond");
    if (reader.byte() === STATE) {
      const read = json.readStruct(textOf(reader.take(reader.remaining)), STATE_JSON);
      return read.ok ? read.value : null;
    }
    const downtime = reader.varint();
    const [hubTime, subjectLength, headerLength] = [
      reader.varint(),
      reader.varint(),
      reader.varint(),
    ];
    const subject = latin1(reader.take(subjectLength), 0, subjectLength);
    const header = reader.take(headerLength);
    return { downtime, hubTime, subject, header, payload: reader.take(reader.remaining) };
  } catch (error) {
    if (error instanceof MalformedError) return null;
    throw error;
  }
}
