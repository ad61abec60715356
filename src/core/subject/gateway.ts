/** The prefix that gateways put before a reply, so that the answer finds back to the cluster and the server that asked. */
import type { Latin1 } from "../contract/latin1.ts";

/** What a server with gateways wants of every leaf link. */
export const GATEWAY_ANSWERS = "_GR_.>" as Latin1;

export const GATEWAY_PREFIX = "_GR_.";
/** What servers before 2.2 put there. */
const OLD_PREFIX = "$GR.";
/** `_GR_.<cluster>.<server>.`: gateways count characters, and look at no dot. */
export const GATEWAY_PREFIX_LENGTH = 19;

/** The subject that permissions are asked about: what a gateway put before it is no part of it. */
export function permittedAs(subject: Latin1): Latin1 {
  if (subject.length <= GATEWAY_PREFIX_LENGTH || !subject.startsWith(GATEWAY_PREFIX))
    return subject;
  return subject.slice(GATEWAY_PREFIX_LENGTH) as Latin1;
}

/** Whether a subject is between gateways: no client publishes there of its own accord. */
export function isOfGateways(subject: Latin1): boolean {
  return (
    (subject.length > GATEWAY_PREFIX.length && subject.startsWith(GATEWAY_PREFIX)) ||
    (subject.length > OLD_PREFIX.length && subject.startsWith(OLD_PREFIX))
  );
}
