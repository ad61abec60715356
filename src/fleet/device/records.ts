/** The records of a command queue. `docs/internals/formats.md` describes the format. */
import { json, type Latin1, latin1, utf8Bytes } from "../../core/index.ts";
import {
  ByteReader,
  ByteWriter,
  MalformedError,
  StorageError,
  textOf,
} from "../../storage/index.ts";
import type { Content } from "./headers.ts";

const FORMAT_VERSION = 1;
/** A result has the layout of a command. */
const [COMMAND, STATE, RESULT] = [1, 2, 3];

export interface MessageRecord extends Content {
  readonly isResult: boolean;
  /** The state's `downtime` when it arrived. */
  readonly downtime: number;
  /** When the hub stored it, by the hub's clock. */
  readonly hubTime: number;
  readonly subject: Latin1;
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
  /** See the status's `store`. */
  consumer_seq: int,
  complete_after: int,
  missed_at: int,
  rewound_at: int,
  /** The stream sequence of the last status that got a receipt, and the number of statuses since. */
  status_seq: int,
  unconfirmed_statuses: int,
  /** The hub's date in that receipt. */
  receipt_at: int,
  /** When another store of this device was last noticed. */
  other_store_at: int,
  /** Another store has taken the commands of these subjects up to this sequence. */
  taken_seq: int,
  taken_subjects: json.listOf(json.string),
  /** Pairs of a command's sequence in the log and the number of its attempts. */
  attempts: json.listOf(int),
  /** The same for the attempts of plain commands at a handler in this process. */
  in_process_attempts: json.listOf(int),
  /** The starts since the last attempt at a request. */
  starts: int,
  /** The device's date at the save. */
  date: int,
  /** The earliest that the hub's time can have been then, or 0. */
  hub_time: int,
  /** The total time between runs by the device's dates, and the part before the hub last told its time. */
  downtime: int,
  checked_downtime: int,
  /** The commands from this stream sequence on have waited at the hub for an unknown time. 0 for none. */
  untimed_seq: int,
  /** The acknowledgement subject of a delivery that a full queue has postponed, or "". */
  held_ack: json.string,
  /** In milliseconds. 0 means that the hub has not told it, and -1 that there is no limit. */
  max_age: int,
  delivered: int,
  discarded_max_age: int,
  discarded_ttl: int,
  discarded_plain: int,
  discarded_invalid: int,
  discarded_result: int,
  discarded_unfinished: int,
  /** The bytes of the status budget that are used up. */
  status_debt: int,
  /** The losses and problems of the last status that the hub has stored. */
  reported: json.string,
  /** The values of `receipt_at` when the last statuses ignored the budget or the pause. */
  alarms: json.listOf(int),
});

export type State = json.ValueOf<typeof STATE_JSON>;
export type Counter = "delivered" | Extract<keyof State, `discarded_${string}`>;
export const emptyState = (): State => STATE_JSON.zero();

const begin = (kind: number): ByteWriter => new ByteWriter().byte(FORMAT_VERSION).byte(kind);

export function encodeMessage({
  isResult,
  downtime,
  hubTime,
  subject,
  header,
  payload,
}: MessageRecord): Uint8Array {
  const head = begin(isResult ? RESULT : COMMAND)
    .varint(downtime)
    .varint(hubTime)
    .varint(subject.length)
    .varint(header.length);
  return head.text(subject).text(header).put(payload).written();
}

export const encodeState = (state: State): Uint8Array =>
  begin(STATE)
    .put(utf8Bytes(JSON.stringify(state)))
    .written();

/** Null for a malformed record. Throws a `StorageError` for a newer format. */
export function decode(bytes: Uint8Array): MessageRecord | State | null {
  const reader = new ByteReader(bytes);
  try {
    if (reader.byte() > FORMAT_VERSION)
      throw new StorageError("version", "it was written by a newer Frond");
    const kind = reader.byte();
    if (kind === STATE) {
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
    const header = latin1(reader.take(headerLength), 0, headerLength);
    return {
      isResult: kind === RESULT,
      downtime,
      hubTime,
      subject,
      header,
      payload: reader.take(reader.remaining),
    };
  } catch (error) {
    if (error instanceof MalformedError) return null;
    throw error;
  }
}
