/** Base32 (RFC 4648, without padding), plain or with the checksum that NKeys use. */
import { base32nopad } from "@scure/base";

export const encodeBase32 = (bytes: Uint8Array): string => base32nopad.encode(bytes);

function decodeBase32(text: string): Uint8Array | null {
  // Reject a length at which the last character contributes to no byte.
  if ((text.length * 5) % 8 >= 5 || /[^A-Z2-7]/.test(text)) return null;
  // Go ignores the unused bits of the last character, which the library checks in an incomplete group.
  const groups = text.padEnd(Math.ceil(text.length / 8) * 8, "A");
  return base32nopad.decode(groups).subarray(0, Math.floor((text.length * 5) / 8));
}

/** Encodes bytes followed by their CRC-16, which is the NKey format. */
export function encodeChecked(payload: Uint8Array): string {
  const crc = crc16(payload);
  return encodeBase32(Uint8Array.of(...payload, crc & 255, crc >> 8));
}

/** Decodes an NKey and strips its CRC. Returns null for a wrong format or checksum. */
export function decodeChecked(text: string, maxLength = 60): Uint8Array | null {
  // The input is untrusted, so reject anything longer than a key before decoding it.
  if (text.length > maxLength) return null;
  const raw = decodeBase32(text);
  if (raw === null || raw.length < 4) return null;
  const payload = raw.subarray(0, raw.length - 2);
  const crc = (raw[raw.length - 2] ?? 0) | ((raw[raw.length - 1] ?? 0) << 8);
  return crc16(payload) === crc ? payload : null;
}

/** CRC-16/XMODEM: polynomial 0x1021, initial 0. */
function crc16(bytes: Uint8Array): number {
  let crc = 0;
  for (const byte of bytes) {
    crc ^= byte << 8;
    for (let bit = 0; bit < 8; bit++) {
      crc = (crc & 0x8000) === 0 ? (crc << 1) & 0xffff : ((crc << 1) ^ 0x1021) & 0xffff;
    }
  }
  return crc;
}
