/** The headers of received messages and API requests, as text for code off the hot path. */
import { getHeader, latin1, type Latin1 } from "../../core/index.ts";
import { API_LEVEL } from "./constants.ts";
import type { Inbound } from "./host.ts";

export const REQUIRED_API_LEVEL = "Nats-Required-Api-Level";

/** The header block of a received message; empty without headers. */
export function headerOf({ bytes, payloadStart, headerLength }: Inbound): Latin1 {
  return latin1(bytes, payloadStart, payloadStart + headerLength);
}

/** Whether the block asks for an API level that this server does not have. */
export function needsHigherLevel(block: string): boolean {
  const level = getHeader(block, REQUIRED_API_LEVEL);
  if (level === undefined || level === "") return false;
  return !/^[+-]?\d+$/.test(level) || Number(level) > API_LEVEL;
}
