/** HOT PATH (bench rows with a spool). Decides which messages a spool takes. */
import { type Link, matchesBytes, type Message, utf8Bytes } from "../../core/index.ts";
import { mayAcknowledge } from "./acknowledgements.ts";
import { hasSpoolReply } from "./inbox.ts";
import type { WantedSpool } from "./wanted.ts";

const [DOLLAR, UNDERSCORE] = [36, 95];

export class Selection {
  readonly #subjects: readonly Uint8Array[];
  readonly #denied: readonly Uint8Array[];
  readonly #allowed: readonly Uint8Array[] | null;
  readonly #takesRequests: boolean;
  readonly #acknowledges: boolean;

  constructor({ options, remote, policy }: WantedSpool) {
    const patterns = (list: readonly string[]): Uint8Array[] => list.map((one) => utf8Bytes(one));
    const { denyExports = [], allowExports = null } = remote?.options ?? {};
    this.#subjects = patterns(options.subjects);
    this.#denied = patterns(policy.withCopies(denyExports));
    this.#allowed = allowExports && patterns(allowExports);
    this.#takesRequests = options.requests;
    this.#acknowledges = options.acknowledge === true;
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
    return this.indexOfSubject(m.bytes, m.subjectStart, m.subjectEnd);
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
      if (matchesAny(this.#denied, bytes, start, end)) return -1;
      return this.#allowed === null || matchesAny(this.#allowed, bytes, start, end) ? i : -1;
    }
    return -1;
  }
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
