/**
 * Parses a PROXY protocol header (v1 text or v2 binary) from the bytes received so far. The header
 * precedes everything else, including TLS.
 */

import { isIP, isIPv4, isIPv6, SocketAddress } from "node:net";
import { isV4 } from "../../../core/index.ts";

/** Version 1 lines are at most this long, CRLF included. */
const MAX_V1_BYTES = 107;
const V1_PREFIX = ascii("PROXY ");
const V2_SIGNATURE = Uint8Array.from([13, 10, 13, 10, 0, 13, 10, 81, 85, 73, 84, 10]);
const V2_FIXED_BYTES = 16;

export const PROXY_PROTOCOL_ERRORS = {
  invalid: "invalid PROXY protocol header",
  invalidV1: "invalid PROXY protocol header: invalid v1 format",
  unsupported: "unsupported PROXY protocol feature",
  timeout: "timeout reading PROXY protocol header",
  unrecognized: "unrecognized PROXY protocol format",
} as const;

export type ProxyHeader =
  /** A header, `bytes` long, that names the real source address. */
  | {
      readonly kind: "proxied";
      readonly bytes: number;
      readonly host: string;
      readonly port: number;
    }
  /** A header, `bytes` long, that keeps the socket's own address (LOCAL, UNKNOWN, UNSPEC). */
  | { readonly kind: "local"; readonly bytes: number }
  /** No header: the bytes belong to the client protocol. */
  | { readonly kind: "none" }
  | { readonly kind: "malformed"; readonly error: string };

/** Parses a header at the start of `bytes`. Returns null if more bytes are needed. */
export function parseProxyHeader(bytes: Uint8Array): ProxyHeader | null {
  if (startsLike(bytes, V1_PREFIX)) return bytes.length < V1_PREFIX.length ? null : parseV1(bytes);
  if (startsLike(bytes, V2_SIGNATURE)) return bytes.length < V2_FIXED_BYTES ? null : parseV2(bytes);
  return { kind: "none" };
}

/** Whether `bytes` matches `prefix` as far as it goes. */
function startsLike(bytes: Uint8Array, prefix: Uint8Array): boolean {
  const length = Math.min(bytes.length, prefix.length);
  for (let i = 0; i < length; i++) if (bytes[i] !== prefix[i]) return false;
  return true;
}

function malformed(error: string): ProxyHeader {
  return { kind: "malformed", error };
}

function parseV1(bytes: Uint8Array): ProxyHeader | null {
  let line = "";
  let end = 0;
  while (end < bytes.length && end < MAX_V1_BYTES && bytes[end] !== 10) {
    line += String.fromCharCode(bytes[end] ?? 0);
    end++;
  }
  if (end === MAX_V1_BYTES) return malformed(PROXY_PROTOCOL_ERRORS.invalidV1);
  if (end === bytes.length) return null;
  if (!line.endsWith("\r")) return malformed(PROXY_PROTOCOL_ERRORS.invalidV1);
  const fields = line.slice(0, -1).split(" ");
  const [, family, source, destination = "", sourcePort] = fields;
  if (family === "UNKNOWN") return { kind: "local", bytes: end + 1 };
  if (family !== "TCP4" && family !== "TCP6") return malformed(PROXY_PROTOCOL_ERRORS.unsupported);
  const port = Number(sourcePort);
  const valid =
    fields.length === 6 &&
    source !== undefined &&
    isIP(destination) !== 0 &&
    (family === "TCP4" ? isIPv4(source) : isIPv6(source) && !source.includes("%")) &&
    [sourcePort, fields[5]].every((text) => /^\d{1,5}$/.test(text ?? "") && Number(text) <= 65535);
  if (!valid) return malformed(PROXY_PROTOCOL_ERRORS.invalidV1);
  // Normalize the address, because per-address limits and rules compare it as text.
  const { address } = new SocketAddress({
    address: source,
    family: family === "TCP4" ? "ipv4" : "ipv6",
  });
  return { kind: "proxied", bytes: end + 1, host: address.replace(/^::ffff:(?=.*\.)/, ""), port };
}

const AF_UNSPEC = 0;
const AF_INET = 1;
const AF_INET6 = 2;
const STREAM = 1;

function parseV2(bytes: Uint8Array): ProxyHeader | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const version = view.getUint8(12) >> 4;
  const command = view.getUint8(12) & 15;
  const family = view.getUint8(13) >> 4;
  const transport = view.getUint8(13) & 15;
  const length = view.getUint16(14);
  const total = V2_FIXED_BYTES + length;
  if (version !== 2 || command > 1) return malformed(PROXY_PROTOCOL_ERRORS.invalid);
  if (bytes.length < total) return null;
  if (command === 0 || family === AF_UNSPEC) return { kind: "local", bytes: total };
  if (transport !== STREAM || (family !== AF_INET && family !== AF_INET6)) {
    return malformed(PROXY_PROTOCOL_ERRORS.unsupported);
  }
  const addressBytes = family === AF_INET ? 4 : 16;
  if (length < 2 * addressBytes + 4) return malformed(PROXY_PROTOCOL_ERRORS.invalid);
  const address = bytes.subarray(V2_FIXED_BYTES, V2_FIXED_BYTES + addressBytes);
  const port = view.getUint16(V2_FIXED_BYTES + 2 * addressBytes);
  const host = family === AF_INET ? address.join(".") : ipv6Text(address);
  return { kind: "proxied", bytes: total, host, port };
}

/**
 * Formats an IPv6 address. The longest run of zeros becomes `::`; a mapped address becomes IPv4.
 */
function ipv6Text(bytes: Uint8Array): string {
  if (isV4(bytes)) return bytes.subarray(12).join(".");
  const groups = Buffer.from(bytes)
    .toString("hex")
    .replaceAll(/.{4}(?!$)/g, "$&:");
  return new URL(`http://[${groups}]`).hostname.slice(1, -1);
}

function ascii(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}
