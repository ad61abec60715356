/** The prefix that gateways add to a reply subject to route the response back to its server. */
import type { Latin1 } from "../contract/latin1.ts";
import { accountHash } from "./account-hash.ts";

/** A server with gateways subscribes to this subject on every leaf link. */
export const GATEWAY_REPLIES = "_GR_.>" as Latin1;

export const GATEWAY_PREFIX = "_GR_.";
/** The prefix that servers before 2.2 use. */
const OLD_PREFIX = "$GR.";
/** The length of `_GR_.<cluster>.<server>.`. Gateways strip it by length, not by tokens. */
export const GATEWAY_PREFIX_LENGTH = 19;

/** The subject to check permissions against, which excludes any gateway prefix. */
export function permittedAs(subject: Latin1): Latin1 {
  if (subject.length <= GATEWAY_PREFIX_LENGTH || !subject.startsWith(GATEWAY_PREFIX))
    return subject;
  return subject.slice(GATEWAY_PREFIX_LENGTH) as Latin1;
}

/** Whether the subject has a gateway reply prefix. Clients may publish to it only to respond. */
export function hasGatewayPrefix(subject: Latin1): boolean {
  return (
    (subject.length > GATEWAY_PREFIX.length && subject.startsWith(GATEWAY_PREFIX)) ||
    (subject.length > OLD_PREFIX.length && subject.startsWith(OLD_PREFIX))
  );
}

const HASH_LENGTH = 6;
const SERVER_HASH_AT = GATEWAY_PREFIX.length + HASH_LENGTH + 1;

/** The hash that stands for a cluster name or a server id in a prefix. */
export function shortHash(name: string): string {
  return accountHash(name).slice(0, HASH_LENGTH);
}

export function clusterHashIn(prefixed: Latin1): string {
  return prefixed.slice(GATEWAY_PREFIX.length, GATEWAY_PREFIX.length + HASH_LENGTH);
}

export function serverHashIn(prefixed: Latin1): string {
  return prefixed.slice(SERVER_HASH_AT, SERVER_HASH_AT + HASH_LENGTH);
}

/** HOT PATH. Whether the subject in `[start, end)` has a whole prefix and something after it. */
export function hasReplyPrefix(bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start <= GATEWAY_PREFIX_LENGTH) return false;
  for (let i = 0; i < GATEWAY_PREFIX.length; i++)
    if (bytes[start + i] !== GATEWAY_PREFIX.charCodeAt(i)) return false;
  return true;
}
