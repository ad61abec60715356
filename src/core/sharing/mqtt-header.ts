/** Adjusts the header of an MQTT message that leaves its account through a stream import. */
import { copyOf, isText, latin1Bytes } from "../bytes/ascii.ts";
import type { Message } from "../model/message.ts";
import { VERSION_LINE } from "../protocol/header-block.ts";

const STORED = `${VERSION_LINE}Nmqtt-Pub:`;
/** It has the same length, so the message stays within `max_payload`. */
const UNSTORED = latin1Bytes(`${VERSION_LINE}Nmqtt-QoS:`);
const ZERO = 48;

/**
 * `Nmqtt-Pub` above 0 tells another server that a stored copy follows, but that copy stays in the
 * exporting account. Returns the header with `Nmqtt-QoS` in its place, or null for other messages.
 */
export function withoutStoredCopy({
  bytes,
  payloadStart,
  headerLength,
}: Message): Uint8Array | null {
  const qosAt = payloadStart + STORED.length;
  if (headerLength <= STORED.length || bytes[qosAt] === ZERO) return null;
  if (!isText(STORED, bytes, payloadStart, qosAt)) return null;
  const header = copyOf(bytes, payloadStart, payloadStart + headerLength);
  header.set(UNSTORED);
  return header;
}
