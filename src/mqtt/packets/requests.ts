/** Reads the packets of a connected client, other than PUBLISH. */
import type { Latin1 } from "../../core/index.ts";
import * as codes from "./codes.ts";
import { malformed, violation } from "./codes.ts";
import type { Level } from "./connect.ts";
import { NO_PROPERTIES, PROPERTY, readProperties } from "./properties.ts";
import type { PacketReader } from "./reader.ts";

export const PACKET_NAMES = (
  "RESERVED CONNECT CONNACK PUBLISH PUBACK PUBREC PUBREL PUBCOMP SUBSCRIBE SUBACK UNSUBSCRIBE " +
  "UNSUBACK PINGREQ PINGRESP DISCONNECT AUTH"
).split(" ");

/** The packets that may follow CONNECT, with the flags that they must have. */
const FLAGS: ReadonlyMap<number, number> = new Map([
  [codes.PUBACK, 0],
  [codes.PUBREC, 0],
  [codes.PUBREL, 2],
  [codes.PUBCOMP, 0],
  [codes.SUBSCRIBE, 2],
  [codes.UNSUBSCRIBE, 2],
  [codes.PINGREQ, 0],
  [codes.DISCONNECT, 0],
]);

/** The reason codes that MQTT 5 lists for the packets of a client. */
const PUBLISH_REASONS = new Set([0, 0x10, 0x80, 0x83, 0x87, 0x90, 0x91, 0x97, 0x99]);
const RELEASE_REASONS = new Set([0, 0x92]);
const DISCONNECT_REASONS = new Set([
  0, 4, 0x80, 0x81, 0x82, 0x83, 0x90, 0x93, 0x94, 0x95, 0x96, 0x97, 0x98, 0x99,
]);

export function checkFlags(first: number, level: Level): void {
  const flags = FLAGS.get(first >> 4);
  // MQTT 3.1 has no reserved flags, and sets DUP on a repeated SUBSCRIBE or PUBREL.
  if (flags === (first & 15) || (flags !== undefined && level === 3)) return;
  const name = PACKET_NAMES[first >> 4] ?? "";
  if (flags === undefined && first >> 4 !== 0) throw violation(`unexpected ${name} packet`);
  throw malformed(`invalid fixed header for ${name}`);
}

/** Reads what follows the packet identifier of an acknowledgement. Returns the reason code. */
export function readAck(reader: PacketReader, type: number, isV5: boolean): number {
  const listed = type < codes.PUBREL ? PUBLISH_REASONS : RELEASE_REASONS;
  const reason = isV5 ? readReason(reader, type, listed) : 0;
  if (isV5 && reader.hasMore) readProperties(reader, "ack");
  reader.expectEnd();
  return reason;
}

export interface Subscribe {
  readonly packetId: number;
  readonly subscriptionId: number;
  readonly filters: readonly { readonly filter: Latin1; readonly options: number }[];
}

export function readSubscribe(reader: PacketReader, isV5: boolean): Subscribe {
  const packetId = reader.packetId();
  const { numbers } = isV5 ? readProperties(reader, "subscribe") : NO_PROPERTIES;
  const filters = [];
  do {
    const filter = readFilter(reader);
    const options = reader.byte();
    if (options >= (isV5 ? 64 : 4)) throw malformed("reserved subscription options are set");
    if ((options & 3) === 3 || options >> 4 === 3) throw violation("invalid subscription options");
    if ((options & 4) !== 0 && filter.startsWith("$share/"))
      throw violation("a shared subscription cannot have No Local");
    filters.push({ filter, options });
  } while (reader.hasMore);
  return { packetId, subscriptionId: numbers.get(PROPERTY.subscriptionId) ?? 0, filters };
}

/** Reads what follows the packet identifier. */
export function readUnsubscribe(reader: PacketReader, isV5: boolean): Latin1[] {
  if (isV5) readProperties(reader, "unsubscribe");
  const filters = [readFilter(reader)];
  while (reader.hasMore) filters.push(readFilter(reader));
  return filters;
}

export function readDisconnect(
  reader: PacketReader,
  isV5: boolean,
): { readonly reason: number; readonly expiry: number | undefined } {
  const reason = isV5 ? readReason(reader, codes.DISCONNECT, DISCONNECT_REASONS) : 0;
  const { numbers } = isV5 && reader.hasMore ? readProperties(reader, "disconnect") : NO_PROPERTIES;
  reader.expectEnd();
  return { reason, expiry: numbers.get(PROPERTY.sessionExpiry) };
}

function readReason(reader: PacketReader, type: number, listed: ReadonlySet<number>): number {
  const reason = reader.hasMore ? reader.byte() : 0;
  if (reason === 0 || listed.has(reason)) return reason;
  throw violation(`invalid reason code 0x${reason.toString(16)} in ${PACKET_NAMES[type]}`);
}

function readFilter(reader: PacketReader): Latin1 {
  if (!reader.hasMore) throw violation("at least one topic filter is required");
  const filter = reader.text("topic filter");
  if (filter === "") throw malformed("topic filter cannot be empty");
  return filter;
}
