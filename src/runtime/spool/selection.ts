/** HOT PATH (bench rows with a spool). Decides which messages a spool takes. */
import {
  latin1Bytes,
  type Link,
  matchesBytes,
  type Message,
  utf8Bytes,
  utf8ToLatin1,
  withName,
} from "../../core/index.ts";
import { Prefix } from "../../spool/index.ts";
import { mayAcknowledge } from "./acknowledgements.ts";
import { hasSpoolReply } from "./inbox.ts";
import { namedSubjects, type WantedSpool } from "./wanted.ts";

const [BLANK, DOLLAR, UNDERSCORE] = [32, 36, 95];
const STATUS_AT = "NATS/1.0".length;

export class Selection {
  readonly #subjects: readonly Uint8Array[];
  readonly #denied: readonly Uint8Array[];
  readonly #allowed: readonly Uint8Array[] | null;
  readonly #takesRequests: boolean;
  readonly #acknowledges: boolean;
  readonly #hasPrefix: boolean;
  readonly #prefix: Prefix;
  /** The local subjects that the export lists deny and allow under their new names. */
  readonly #deniedAtHub: readonly Uint8Array[];
  readonly #allowedAtHub: readonly Uint8Array[] | null;
  /** The device's commands, which a prefix would turn into readings. */
  readonly #commands: readonly Uint8Array[];

  /** `name` is the value of `{{name()}}`, or "" if it is unknown. */
  constructor({ options, remote, policy }: WantedSpool, name = "") {
    const patterns = (list: readonly string[]): Uint8Array[] => list.map((one) => utf8Bytes(one));
    const { denyExports = [], allowExports = null, fleet } = remote?.options ?? {};
    this.#subjects = patterns(options.subjects);
    this.#denied = patterns(policy.withCopies(denyExports));
    this.#allowed = allowExports && patterns(allowExports);
    this.#takesRequests = options.requests;
    this.#acknowledges = options.acknowledge;
    this.#hasPrefix = Boolean(options.prefix);
    this.#prefix = new Prefix(withName(options.prefix ?? "", name) ?? "");
    const sources = (list: readonly string[]): Uint8Array[] =>
      list
        .flatMap((one) => this.#prefix.sourcesOf(utf8ToLatin1(one)))
        .map((one) => latin1Bytes(one));
    this.#deniedAtHub = sources(policy.withCopies(denyExports));
    this.#allowedAtHub = allowExports && sources(allowExports);
    const commands = this.#hasPrefix && fleet ? namedSubjects(fleet.subjects, name) : [];
    this.#commands = patterns(policy.withCopies(commands));
  }

  /** The index of the first of the spool's subjects that takes the message, or -1. */
  indexOf(source: Link | null, m: Message): number {
    // A message from another spool is no request. It keeps its reply, so that a stream can answer.
    if (
      m.replyEnd !== 0 &&
      !this.#takesRequests &&
      !hasSpoolReply(m) &&
      !this.acknowledges(source, m)
    )
      return -1;
    if (m.isOfService || m.trace?.request.only === true) return -1;
    // A status, such as the heartbeat of a local consumer, is no reading.
    if (
      this.#hasPrefix &&
      m.headerLength > STATUS_AT &&
      m.size === m.headerLength &&
      m.bytes[m.payloadStart + STATUS_AT] === BLANK
    )
      return -1;
    return this.indexOfSubject(m.bytes, m.subjectStart, m.subjectEnd);
  }

  /** Whether the remote's export lists stop a message under the subject that the prefix gives it. */
  deniesRenamed(m: Message): boolean {
    if (!this.#prefix.renames(m)) return false;
    return !passes(this.#deniedAtHub, this.#allowedAtHub, m.bytes, m.subjectStart, m.subjectEnd);
  }

  /** Whether those lists pass a local subject. */
  exports(bytes: Uint8Array, start: number, end: number): boolean {
    return passes(this.#denied, this.#allowed, bytes, start, end);
  }

  /** Whether the spool answers this message, if it takes it. */
  acknowledges(source: Link | null, m: Message): boolean {
    return this.#acknowledges && m.replyEnd !== 0 && !hasSpoolReply(m) && mayAcknowledge(source, m);
  }

  indexOfSubject(bytes: Uint8Array, start: number, end: number): number {
    const first = bytes[start];
    // A leading wildcard must not take inboxes and the subjects of servers.
    const isReserved = first === DOLLAR || first === UNDERSCORE;
    const subjects = this.#subjects;
    for (let i = 0; i < subjects.length; i++) {
      const pattern = subjects[i] as Uint8Array;
      if ((isReserved && pattern[0] !== first) || !matchesBytes(pattern, bytes, start, end)) {
        continue;
      }
      if (matchesAny(this.#commands, bytes, start, end)) return -1;
      return this.exports(bytes, start, end) ? i : -1;
    }
    return -1;
  }
}

function passes(
  denied: readonly Uint8Array[],
  allowed: readonly Uint8Array[] | null,
  bytes: Uint8Array,
  start: number,
  end: number,
): boolean {
  if (matchesAny(denied, bytes, start, end)) return false;
  return allowed === null || matchesAny(allowed, bytes, start, end);
}

function matchesAny(
  patterns: readonly Uint8Array[],
  bytes: Uint8Array,
  start: number,
  end: number,
): boolean {
  for (const pattern of patterns) if (matchesBytes(pattern, bytes, start, end)) return true;
  return false;
}
