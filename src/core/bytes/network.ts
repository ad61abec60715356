/**
 * IP addresses as text and as bytes. The core cannot use Node's `net` module, and ipaddr.js reads
 * the IPv6 address `::10.0.0.1` as the IPv4 address, which would admit it to that network.
 */

/**
 * The network that one party controls, as a key for per-address limits: an IPv4 address, or the
 * first 64 bits of an IPv6 address. Any other text is returned as it is.
 */
export function networkOf(host: string): string {
  const address = parseAddress(host.replace(/%.*/, ""));
  if (address === null) return host;
  return (isV4(address) ? address.subarray(12) : address.subarray(0, 8)).join(".");
}

/** Strips the port that proxies add and the `::ffff:` prefix of dual-stack sockets. */
export function plainAddress(text = ""): string {
  const address = text.replace(/^\[(.*)\](?::\d+)?$/, "$1").replace(/^([\d.]+):\d+$/, "$1");
  return address.replace(/^::ffff:(?=\d+\.)/i, "");
}

/** Whether a result of `parseAddress` is an IPv4 address. */
export function isV4(address: Uint8Array): boolean {
  return address.subarray(0, 12).every((byte, i) => byte === (i < 10 ? 0 : 0xff));
}

/** The bytes of an IP address text, IPv4 as ::ffff:a.b.c.d; null if it is none. */
export function parseAddress(text: string): Uint8Array | null {
  const bytes = new Uint8Array(16);
  if (!text.includes(":")) {
    const v4 = parseV4(text);
    if (v4 === null) return null;
    bytes.fill(0xff, 10, 12);
    bytes.set(v4, 12);
    return bytes;
  }
  const groups = expand(text);
  if (groups?.length !== 8) return null;
  for (const [i, group] of groups.entries()) {
    bytes[2 * i] = group >> 8;
    bytes[2 * i + 1] = group & 255;
  }
  return bytes;
}

function parseV4(text: string): readonly number[] | null {
  const parts = text.split(".");
  if (parts.length !== 4 || !parts.every((part) => /^(0|[1-9]\d{0,2})$/.test(part))) return null;
  const numbers = parts.map(Number);
  return numbers.every((n) => n < 256) ? numbers : null;
}

/** The eight groups of an IPv6 text, or null. */
function expand(text: string): readonly number[] | null {
  const halves = text.split("::");
  if (halves.length > 2) return null;
  const [head = [], tail = []] = halves.map(groupsOf);
  if (head === null || tail === null) return null;
  if (halves.length === 1) return head;
  const missing = 8 - head.length - tail.length;
  if (missing < 1) return null;
  return [...head, ...Array.from({ length: missing }, () => 0), ...tail];
}

function groupsOf(half: string): readonly number[] | null {
  if (half === "") return [];
  const groups: number[] = [];
  for (const [i, part] of half.split(":").entries()) {
    if (part.includes(".") && i === half.split(":").length - 1) {
      const v4 = parseV4(part);
      if (v4 === null) return null;
      const [a = 0, b = 0, c = 0, d = 0] = v4;
      groups.push((a << 8) | b, (c << 8) | d);
    } else if (/^[0-9a-fA-F]{1,4}$/.test(part)) {
      groups.push(Number.parseInt(part, 16));
    } else {
      return null;
    }
  }
  return groups;
}

/** Whether an address in its plain form belongs to this machine's loopback interface. */
export const isLoopback = (address: string): boolean =>
  address === "::1" || address.startsWith("127.");
