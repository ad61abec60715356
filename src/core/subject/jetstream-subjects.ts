/**
 * Everything that the core knows about JetStream's subjects: which ones trigger an action, which
 * stay inside a domain, and how an acknowledgement subject carries the stored subject.
 */
import type { Latin1 } from "../bytes/ascii.ts";

/** The prefix of all JetStream subjects. Clients may not use such a subject as a reply. */
export const JETSTREAM_PREFIX = "$JS.";

/** A request to JetStream's API, of this domain or a named one. */
export function isJetStreamRequest(subject: string): boolean {
  if (!subject.startsWith(JETSTREAM_PREFIX)) return false;
  const [, second, third] = subject.split(".", 3);
  return second === "API" || third === "API";
}

const ACTING = new Set(["ACK", "FC", "SNAPSHOT", "EVENT"]);

/** A request, an acknowledgement, or another message that JetStream acts on. */
export function isJetStreamAction(subject: string): boolean {
  if (!subject.startsWith(JETSTREAM_PREFIX)) return false;
  return ACTING.has(subject.split(".", 2)[1] ?? "") || isJetStreamRequest(subject);
}

/** Every request to the JetStream of the server that a client is connected to. */
export const JETSTREAM_API = "$JS.API.>";

/** Consumers and streams subscribe to these API subjects themselves, inside their account. */
export const SERVED_IN_ACCOUNT = ["$JS.API.CONSUMER.MSG.NEXT.", "$JS.API.DIRECT.GET."] as const;

export const isServedInAccount = (subject: string): boolean =>
  subject.startsWith(SERVED_IN_ACCOUNT[0]) || subject.startsWith(SERVED_IN_ACCOUNT[1]);

const SYSTEM_REQUEST = /^\$JS\.API\.(?:ACCOUNT\.PURGE|META|SERVER)\./;

/** Whether only the system account may make this request. Frond itself serves only the purge. */
export const isSystemRequest = (subject: string): boolean => SYSTEM_REQUEST.test(subject);

/** These never cross a leaf link between domains. */
export const DOMAIN_LOCAL: readonly string[] = [JETSTREAM_API, "$KV.>", "$OBJ.>"];

/** On the system account, neither does the traffic of JetStream clusters. */
export const SYSTEM_LOCAL: readonly string[] = ["$JSC.>", "$NRG.>"];

/** Every request to the JetStream of a domain. */
export const domainApi = (domain: string): string => `$JS.${domain}.API.>`;

const API_GROUPS = ["STREAM", "CONSUMER", "DIRECT", "META", "SERVER", "ACCOUNT"];

/**
 * The subjects that reach a domain from anywhere, each with the subject it has inside the domain.
 */
export function domainSubjects(domain: string): { remote: string; local: string }[] {
  return ["INFO", ...API_GROUPS.map((group) => `${group}.>`), "$KV.>", "$OBJ.>"].map((rest) => ({
    remote: `$JS.${domain}.API.${rest}`,
    local: rest.startsWith("$") ? rest : `$JS.API.${rest}`,
  }));
}

/** Interest in this subject says that a leaf node has JetStream, even one without a domain. */
export const FAR_JETSTREAM = "$JS.~.API.STREAMS" as Latin1;

export const ACK_PREFIX = "$JS.ACK.";
/** The halves of `ACK_PREFIX`, as big-endian words. */
const JS_WORD = 0x24_4a_53_2e;
const ACK_WORD = 0x41_43_4b_2e;
/** The tokens at the end of an acknowledgement subject that differ from message to message. */
export const ACK_NUMBERS = 5;
const DOT = 46;
const AT = 64;
/** `$JS.ACK.<stream>.<consumer>.<delivered>.<sseq>.<cseq>.<time>.` */
const DOTS_BEFORE_STORED = 8;

/** HOT PATH. Whether the bytes are the subject that acknowledges a delivery. */
export function isAckSubject(bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start < ACK_PREFIX.length) return false;
  return wordAt(bytes, start) === JS_WORD && wordAt(bytes, start + 4) === ACK_WORD;
}

function wordAt(bytes: Uint8Array, at: number): number {
  const high = ((bytes[at] as number) << 24) | ((bytes[at + 1] as number) << 16);
  return high | ((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number);
}

/**
 * Finds the `@` in `<ack subject>@<stored subject>`, the reply of a delivery between servers.
 * Returns -1 if there is none. HOT PATH.
 */
export function storedSubjectAt(bytes: Uint8Array, start: number, end: number): number {
  if (!isAckSubject(bytes, start, end)) return -1;
  let dots = 0;
  for (let i = start; i < end; i++) {
    if (bytes[i] === DOT) dots++;
    else if (bytes[i] === AT && dots >= DOTS_BEFORE_STORED) return i + 1 < end ? i : -1;
  }
  return -1;
}
