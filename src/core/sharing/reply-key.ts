/** Generates and parses the random parts of `_R_.<block>.<key>`, each six base-62 digits. */
import { latin1Bytes } from "../bytes/ascii.ts";
import type { Message } from "../model/message.ts";
import { GATEWAY_PREFIX, GATEWAY_PREFIX_LENGTH } from "../subject/gateway-reply.ts";
import type { SharingHost } from "./host.ts";

export const DIGITS = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
export const BLOCK = 6;
const KEYS = 62 ** BLOCK;
/** The most random bytes that fit a JavaScript number exactly. */
const KEY_BYTES = 6;
/** Values of base-62 digits by character code; -1 for other characters. */
const VALUES = new Int8Array(256).fill(-1);
for (let i = 0; i < DIGITS.length; i++) VALUES[DIGITS.charCodeAt(i)] = i;

/** Parses the key at `start` of a subject that ends at `end`; -1 if it is malformed. */
export function keyAt(bytes: Uint8Array, start: number, end: number): number {
  if (end < start + BLOCK) return -1;
  let key = 0;
  for (let i = start; i < start + BLOCK; i++) {
    const value = VALUES[bytes[i] as number] as number;
    if (value < 0) return -1;
    key = key * 62 + value;
  }
  return key;
}

export function randomKey(engine: SharingHost): number {
  // Keys must be unpredictable, because anyone who guesses one can forge the reply.
  let key = 0;
  for (const byte of engine.world.randomBytes(KEY_BYTES)) key = key * 256 + byte;
  return key % KEYS;
}

/** An offset that keeps the keys of different blocks apart. Offset plus key is an exact integer. */
export const keyBaseOf = (block: number): number => (block % 2 ** 17) * KEYS;

export function digits(key: number): string {
  let text = "";
  for (let i = 0; i < BLOCK; i++) {
    text = DIGITS.charAt(key % 62) + text;
    key = Math.floor(key / 62);
  }
  return text;
}

/** Whether the subject contains these bytes at offset `at`. */
export function subjectHolds(m: Message, at: number, bytes: Uint8Array): boolean {
  const start = m.subjectStart + at;
  if (start + bytes.length > m.subjectEnd) return false;
  for (let i = 0; i < bytes.length; i++) if (m.bytes[start + i] !== bytes[i]) return false;
  return true;
}

const GATEWAYS = latin1Bytes(GATEWAY_PREFIX);

/** Whether the subject starts with a gateway prefix followed by these bytes. */
export const isBehindGateway = (m: Message, bytes: Uint8Array): boolean =>
  subjectHolds(m, 0, GATEWAYS) && subjectHolds(m, GATEWAY_PREFIX_LENGTH, bytes);
