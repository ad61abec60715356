/** Converts between timestamps and the 64-bit nanosecond counts in the formats of nats-server. */
import { wallTime } from "../../core/index.ts";
import { MalformedError, type ByteReader, type ByteWriter } from "../../storage/index.ts";
import type { Timestamp } from "../store/index.ts";

const NANOS_PER_MILLI = 1_000_000n;

export function timestampOf(nanoseconds: bigint): Timestamp {
  const nanos = ((nanoseconds % NANOS_PER_MILLI) + NANOS_PER_MILLI) % NANOS_PER_MILLI;
  return { time: wallTime(Number((nanoseconds - nanos) / NANOS_PER_MILLI)), nanos: Number(nanos) };
}

/** Reads a zig-zag varint of 64 bits. */
export function readSigned(from: ByteReader): bigint {
  let value = 0n;
  for (let shift = 0n; shift < 70n; shift += 7n) {
    const byte = from.byte();
    value |= BigInt(byte & 127) << shift;
    if (byte < 128) return BigInt.asIntN(64, (value >> 1n) ^ -(value & 1n));
  }
  throw new MalformedError("number is too large");
}

/** Writes the nanoseconds as a zig-zag varint. */
export function writeTimestamp(out: ByteWriter, { time, nanos }: Timestamp): void {
  const value = BigInt(time) * NANOS_PER_MILLI + BigInt(nanos);
  const zigzag = value < 0n ? ~(value << 1n) : value << 1n;
  const high = Number(zigzag >> 28n);
  const low = Number(zigzag & 0xfffffffn);
  if (high === 0) return void out.varint(low);
  const at = out.extend(4);
  for (let i = 0; i < 4; i++) out.bytes[at + i] = (low >> (7 * i)) | 128;
  out.varint(high);
}
