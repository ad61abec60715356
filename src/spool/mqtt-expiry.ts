/** Subtracts the time that a message has waited in the spool from its MQTT 5 expiry interval. */
import { latin1, type Millis, putText } from "../core/index.ts";
import { SpoolRecord } from "./record.ts";

/** The header block of an MQTT message begins with `NATS/1.0`, CRLF and `Nmqtt-`. */
const [M_AT, LOWER_M] = [11, 109];
const EXPIRES_IN = /(?<=\r\nNmqtt-Expires-In:)\d{1,15}(?=\r\n)/;
/** No header block with an expiry is shorter. This rules out MQTT messages without properties. */
const MIN_HEADER_BYTES = 32;

/** HOT PATH. Returns the record to send: the stored one, or a copy of the same size. */
export function withRemainingExpiry(
  record: SpoolRecord,
  clock: { ageOf(record: SpoolRecord): Millis },
): SpoolRecord {
  const { bytes, start, payloadStart, headerLength } = record;
  if (headerLength - record.addedBytes < MIN_HEADER_BYTES || bytes[payloadStart + M_AT] !== LOWER_M)
    return record;
  const found = EXPIRES_IN.exec(latin1(bytes, payloadStart, payloadStart + headerLength));
  if (found === null) return record;
  const [digits] = found;
  const left = String(Math.max(0, Number(digits) - Math.floor(clock.ageOf(record))));
  const copy = new SpoolRecord();
  copy.bytes = new Uint8Array(bytes.subarray(start, record.end));
  copy.view = new DataView(copy.bytes.buffer);
  copy.end = copy.bytes.length;
  copy.seq = record.seq;
  copy.parse();
  putText(copy.bytes, copy.payloadStart + found.index, left.padStart(digits.length, "0"));
  return copy;
}
