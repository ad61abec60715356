/** HOT PATH (bench rows with a spool). Decides which messages a spool takes. */
import {
  type Latin1,
  type Link,
  matchesBytes,
  type Message,
  utf8Bytes,
  utf8ToLatin1,
  withName,
} from "../../core/index.ts";
import { Patterns, Prefix, type Subjected, withSubject } from "../../spool/index.ts";
import { mayAcknowledge } from "./acknowledgements.ts";
import { hasSpoolReply } from "./inbox.ts";
import { namedSubjects, type WantedSpool } from "./wanted.ts";

const [BLANK, DOLLAR, UNDERSCORE] = [32, 36, 95];
const STATUS_AT = "NATS/1.0".length;

interface ExportLists {
  readonly denied: Patterns;
  readonly allowed: Patterns | null;
}

export class Selection {
  readonly #subjects: readonly Uint8Array[];
  readonly #exported: ExportLists;
  readonly #takesRequests: boolean;
  readonly #acknowledges: boolean;
  readonly #hasPrefix: boolean;
  readonly #prefix: Prefix;
  /** The same lists for local subjects under their new names. */
  readonly #exportedAtHub: ExportLists;
  /** The device's commands, which a prefix would turn into readings. */
  readonly #commands: Patterns;

  /** `name` is the value of `{{name()}}`, or "" if it is unknown. */
  constructor({ options, remote, policy }: WantedSpool, name = "") {
    const { denyExports = [], allowExports = null, fleet } = remote?.options ?? {};
    const lists = (toLocal: (subject: Latin1) => Latin1[]): ExportLists => ({
      denied: new Patterns(policy.withCopies(denyExports).map(utf8ToLatin1).flatMap(toLocal)),
      allowed: allowExports && new Patterns(allowExports.map(utf8ToLatin1).flatMap(toLocal)),
    });
    this.#subjects = options.subjects.map((one) => utf8Bytes(one));
    this.#takesRequests = options.requests;
    this.#acknowledges = options.acknowledge;
    this.#hasPrefix = Boolean(options.prefix);
    this.#prefix = new Prefix(withName(options.prefix ?? "", name) ?? "");
    this.#exported = lists((one) => [one]);
    this.#exportedAtHub = lists((one) => this.#prefix.sourcesOf(one));
    const commands = this.#hasPrefix && fleet ? namedSubjects(fleet.subjects, name) : [];
    this.#commands = new Patterns(policy.withCopies(commands).map(utf8ToLatin1));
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
    return this.#indexOfSubject(m);
  }

  /** Whether the spool takes a plain message on this subject. */
  covers(subject: Latin1): boolean {
    return this.#indexOfSubject(withSubject(subject)) >= 0;
  }

  /** Whether the remote's export lists stop a message under the subject that the prefix gives it. */
  deniesRenamed(m: Message): boolean {
    return this.#prefix.renames(m) && !passes(this.#exportedAtHub, m);
  }

  /** Whether those lists pass a local subject. */
  exports(m: Subjected): boolean {
    return passes(this.#exported, m);
  }

  /** Whether the spool answers this message, if it takes it. */
  acknowledges(source: Link | null, m: Message): boolean {
    return this.#acknowledges && m.replyEnd !== 0 && !hasSpoolReply(m) && mayAcknowledge(source, m);
  }

  #indexOfSubject(m: Subjected): number {
    const { bytes, subjectStart: start, subjectEnd: end } = m;
    const first = bytes[start];
    // A leading wildcard must not take inboxes and the subjects of servers.
    const isReserved = first === DOLLAR || first === UNDERSCORE;
    const subjects = this.#subjects;
    for (let i = 0; i < subjects.length; i++) {
      const pattern = subjects[i] as Uint8Array;
      if ((isReserved && pattern[0] !== first) || !matchesBytes(pattern, bytes, start, end)) {
        continue;
      }
      return !this.#commands.match(m) && this.exports(m) ? i : -1;
    }
    return -1;
  }
}

const passes = ({ denied, allowed }: ExportLists, m: Subjected): boolean =>
  !denied.match(m) && allowed?.match(m) !== false;
