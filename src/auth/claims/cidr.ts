/**
 * CIDR networks, of both families, as user claims restrict addresses by them.
 */
import { isV4, parseAddress } from "../../core/index.ts";

/** A 16-byte address (IPv4 is mapped into IPv6) and its prefix length. */
export interface Network {
  readonly address: Uint8Array;
  readonly bits: number;
}

const V4_PREFIX_BITS = 96;

/** Parses CIDR notation. Returns null if it is malformed. */
export function parseNetwork(text: string): Network | null {
  const slash = text.indexOf("/");
  const address = parseAddress(text.slice(0, Math.max(slash, 0)));
  const length = text.slice(slash + 1);
  if (slash < 0 || address === null || !/^\d{1,3}$/.test(length)) return null;
  const v4 = text.slice(0, slash).includes(":") ? 0 : V4_PREFIX_BITS;
  const bits = Number(length) + v4;
  return bits > 128 ? null : { address, bits };
}

/** Whether `host` is in one of the networks. A malformed network matches nothing. */
export function isWithin(host: string, networks: readonly string[]): boolean {
  const address = parseAddress(host);
  if (address === null) return false;
  // `::/0` is all of IPv6, and nothing of IPv4.
  const fewest = isV4(address) ? V4_PREFIX_BITS : 0;
  return networks.some((text) => {
    const network = parseNetwork(text);
    return network !== null && network.bits >= fewest && samePrefix(address, network);
  });
}

function samePrefix(address: Uint8Array, { address: base, bits }: Network): boolean {
  const whole = bits >> 3;
  for (let i = 0; i < whole; i++) if (address[i] !== base[i]) return false;
  const rest = bits & 7;
  if (rest === 0) return true;
  const mask = 0xff00 >> rest;
  return ((address[whole] ?? 0) & mask & 0xff) === ((base[whole] ?? 0) & mask & 0xff);
}
