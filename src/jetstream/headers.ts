/**
 * Header blocks as `Latin1` text, for code off the hot path. Names are case-sensitive and the
 * first of two equal names counts, as in nats-server.
 */
import { latin1, type Latin1 } from "../core/index.ts";
import { API_LEVEL } from "./constants.ts";
import type { Inbound } from "./host.ts";

export const VERSION_LINE = "NATS/1.0\r\n";
export const REQUIRED_API_LEVEL = "Nats-Required-Api-Level";

/** The header block of a received message; empty without headers. */
export function headerOf({ bytes, payloadStart, headerLength }: Inbound): Latin1 {
  return latin1(bytes, payloadStart, payloadStart + headerLength);
}

export function getHeader(block: string, name: string): Latin1 | undefined {
  const line = block.indexOf(`\r\n${name}:`);
  if (line < 0) return undefined;
  let start = line + name.length + 3;
  while (block[start] === " ") start++;
  const end = block.indexOf("\r\n", start);
  return block.slice(start, end < 0 ? undefined : end) as Latin1;
}

/** Adds a header at the end. An empty block gets its version line. */
export function appendHeader(block: string, name: string, value: string): Latin1 {
  return `${block.length > 2 ? block.slice(0, -2) : VERSION_LINE}${name}: ${value}\r\n\r\n` as Latin1;
}

/** Changes the value of a header in its place, or appends the header. */
export function setHeader(block: string, name: string, value: string): Latin1 {
  const line = block.indexOf(`\r\n${name}:`);
  const end = line < 0 ? -1 : block.indexOf("\r\n", line + 2);
  if (end < 0) return appendHeader(block, name, value);
  return `${block.slice(0, line)}\r\n${name}: ${value}${block.slice(end)}` as Latin1;
}

export function removeHeader(block: string, name: string): Latin1 {
  return removeHeadersWithPrefix(block, `${name}:`);
}

/** The result is empty if the last header was removed. */
export function removeHeadersWithPrefix(block: string, prefix: string): Latin1 {
  if (!block.includes(`\r\n${prefix}`)) return block as Latin1;
  const lines = block.split("\r\n").filter((line, i) => i === 0 || !line.startsWith(prefix));
  const kept = lines.join("\r\n");
  return (kept === `${VERSION_LINE}\r\n` ? "" : kept) as Latin1;
}

/** The block of a status message, such as `statusHeader("404 No Messages")`. */
export function statusHeader(status: string): Latin1 {
  return `NATS/1.0 ${status}\r\n\r\n` as Latin1;
}

/** Whether the block asks for an API level that this server does not have. */
export function needsHigherLevel(block: string): boolean {
  const level = getHeader(block, REQUIRED_API_LEVEL);
  if (level === undefined || level === "") return false;
  return !/^[+-]?\d+$/.test(level) || Number(level) > API_LEVEL;
}
