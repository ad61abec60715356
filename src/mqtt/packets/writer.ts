/** Encodes packet fields as strings of bytes, and appends control packets to a link's outbox. */
import { type Engine, type Link, putText } from "../../core/index.ts";
import { PUBREL } from "./codes.ts";

export const byte = (value: number): string => String.fromCharCode(value);
export const uint16 = (value: number): string => String.fromCharCode(value >> 8, value & 255);
export const uint32 = (value: number): string => uint16(value >>> 16) + uint16(value & 0xffff);
/** A string or binary data, with its length in front. */
export const field = (text: string): string => uint16(text.length) + text;

export function varint(value: number): string {
  return value < 128 ? byte(value) : byte((value & 127) | 128) + varint(value >> 7);
}

export const varintSize = (value: number): number =>
  value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x200000 ? 3 : 4;

/** Returns the position after the number. */
export function putVarint(bytes: Uint8Array, at: number, value: number): number {
  for (; value > 127; value >>= 7) bytes[at++] = (value & 127) | 128;
  bytes[at] = value;
  return at + 1;
}

export function sendPacket(engine: Engine, link: Link, type: number, body = ""): void {
  const { out } = link;
  const { bytes } = out.reserve(body.length + 5);
  bytes[out.position] = type << 4;
  out.advance(putText(bytes, putVarint(bytes, out.position + 1, body.length), body));
  if (!link.dirty) engine.output.markDirty(link);
}

/** HOT PATH. Sends PUBACK, PUBREC, PUBREL or PUBCOMP. Only MQTT 5 may get a reason other than 0. */
export function sendAck(engine: Engine, link: Link, type: number, id: number, reason = 0): void {
  const { out } = link;
  const { bytes } = out.reserve(5);
  const at = out.position;
  const length = reason === 0 ? 2 : 3;
  bytes[at] = (type << 4) | (type === PUBREL ? 2 : 0);
  bytes[at + 1] = length;
  bytes[at + 2] = id >> 8;
  bytes[at + 3] = id & 255;
  bytes[at + 4] = reason;
  out.advance(at + 2 + length);
  if (!link.dirty) engine.output.markDirty(link);
}
