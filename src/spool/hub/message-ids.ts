/**
 * HOT PATH. Changes the generated `Nats-Msg-Id` of a message that would be refused for it.
 *
 * - The ID is left out if only it takes the message over the stream's `max_msg_size`, or
 *   over the `max_payload` of the hub or the account.
 * - A replicated stream of nats-server 2.10 remembers the ID of a message that it refused, and
 *   answers each retry as a duplicate with sequence 0. The ID then gets the suffix `-1`, `-2` and so
 *   on. A restart begins again without a suffix, and so still meets the one that was stored.
 */
import { goQuote, isSubset, type Latin1 } from "../../core/index.ts";
import type { SpoolRecord } from "../record.ts";
import type { Refusal } from "../sending/policy.ts";
import type { HubLink } from "./hub-link.ts";
import type { PayloadLimit } from "./payload-limit.ts";
import type { StreamFacts } from "./stream-api.ts";

const TOO_LARGE = 10054;
const WITHOUT_ID = "without Nats-Msg-Id, to fit max_payload";
const MAX_MESSAGES = 65_536;
const MAX_LIMITS = 64;
/** Sequence 0 also answers a message that is still being stored, so a new ID needs two of them. */
const STALE_STEP = 0.5;

export class MessageIds {
  /** By sequence. The whole part is the suffix for a hub that remembers refused IDs. */
  #attempts: Map<number, number> | null = null;
  /** How often each message was refused for its size. */
  #tooLarge: Map<number, number> | null = null;
  #remembersRefused = false;
  /** The `max_msg_size` of streams, by subject. */
  #limits: Map<Latin1, number> | null = null;
  #smallestLimit = Infinity;

  /** The record to send: the stored one, or a copy. With `lacksTime`, the first refusal may have been for the time. */
  apply(
    stored: SpoolRecord,
    link: HubLink,
    payload: PayloadLimit,
    lacksTime: boolean,
  ): SpoolRecord {
    const limit = Math.min(this.#smallestLimit, payload.allowed, link.maxPayload);
    if ((this.#attempts === null && stored.size <= limit) || stored.addedBytes === 0) return stored;
    const suffix = this.#remembersRefused ? Math.floor(this.#attempts?.get(stored.seq) ?? 0) : 0;
    const rest = stored.size - stored.addedBytes;
    const ofStream = this.#limitOf(stored.subject);
    const isOver =
      ofStream === undefined
        ? (this.#tooLarge?.get(stored.seq) ?? 0) > Number(lacksTime)
        : stored.size > ofStream && rest <= ofStream;
    const record = suffix === 0 ? stored : stored.withIdSuffix(`-${suffix}`);
    const isAboveHub = record.size > link.maxPayload && rest <= link.maxPayload;
    if (isAboveHub && link.isNews(WITHOUT_ID))
      link.log("warn", `sends a message on ${goQuote(stored.subject)} ${WITHOUT_ID}`);
    const mayFit =
      record.size > payload.allowed && payload.mayFitWithout(record.size, record.size - rest);
    return isOver || isAboveHub || mayFit ? stored.withoutId() : record;
  }

  /** Whether the message is known to exceed its stream's `max_msg_size`. */
  exceedsStream(record: SpoolRecord): boolean {
    if (this.#tooLarge === null && record.size <= this.#smallestLimit) return false;
    const limit = this.#limitOf(record.subject);
    return limit === undefined ? this.#tooLarge?.has(record.seq) === true : record.size > limit;
  }

  refused(seq: number, { kind, code }: Refusal): void {
    const attempts = (this.#attempts ??= new Map());
    const before = attempts.get(seq) ?? 0;
    const hadSuffix = this.#remembersRefused;
    this.#remembersRefused ||= kind === "staleId";
    if (attempts.size >= MAX_MESSAGES && before === 0) this.#forgetOldest(attempts);
    if (kind === "staleId") attempts.set(seq, before + STALE_STEP);
    else attempts.set(seq, hadSuffix ? Math.floor(before) + 1 : 1);
    if (code !== TOO_LARGE) return;
    this.#tooLarge ??= new Map();
    this.#tooLarge.set(seq, (this.#tooLarge.get(seq) ?? 0) + 1);
  }

  learn({ subjects, maxMessageSize }: StreamFacts): void {
    if (maxMessageSize === Infinity && this.#limits === null && this.#tooLarge === null) return;
    const limits = (this.#limits ??= new Map());
    for (const subject of subjects)
      if (limits.size < MAX_LIMITS || limits.has(subject)) limits.set(subject, maxMessageSize);
    this.#smallestLimit = Math.min(...limits.values());
  }

  /** The spool is empty. */
  clear(): void {
    this.#attempts = this.#tooLarge = null;
  }

  #forgetOldest(attempts: Map<number, number>): void {
    const [oldest = 0] = attempts.keys();
    attempts.delete(oldest);
    this.#tooLarge?.delete(oldest);
  }

  #limitOf(subject: Latin1): number | undefined {
    for (const [pattern, limit] of this.#limits ?? []) if (isSubset(subject, pattern)) return limit;
    return undefined;
  }
}
