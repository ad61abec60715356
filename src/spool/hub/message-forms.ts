/**
 * HOT PATH. Chooses the form in which a message fits the hub's `max_payload`, its account's, and its
 * stream's `max_msg_size`: whole, without its time, or also without its generated ID. The last two
 * limits are learned, so they are checked again while they shorten messages.
 */
import { goQuote, type Millis } from "../../core/index.ts";
import type { SpoolRecord } from "../record.ts";
import type { Refusal } from "../policy.ts";
import type { HubContext } from "./connection.ts";
import { MessageIds, setBounded } from "./message-ids.ts";
import { PayloadLimit } from "./payload-limit.ts";
import type { StreamFacts } from "./stream-api.ts";
import { StreamLimits } from "./stream-limits.ts";

const TOO_LARGE = 10054;
/** A message that fits in no form waits whole. Its shorter forms are tried once in this many refusals. */
const REFUSAL_CYCLE = 32;
const [WHOLE, UNTIMED, BARE] = [0, 1, 2] as const;
const WITHOUT_TIME = "without its time, to fit max_payload or the stream's max_msg_size";
const WITHOUT_ID = "without Nats-Msg-Id, to fit max_payload";

/** A message's size in each form. */
type Sizes = readonly [whole: number, untimed: number, bare: number];

/** A message that fits in no form keeps its ID. */
function formWithin(limit: number, [whole, untimed, bare]: Sizes): number {
  if (whole <= limit) return WHOLE;
  return untimed > limit && bare <= limit ? BARE : UNTIMED;
}

export class MessageForms {
  readonly payload = new PayloadLimit();
  /** The hub is being asked about the limit that has shortened the last message. */
  isChecking = false;
  readonly #streams = new StreamLimits();
  readonly #ids = new MessageIds();
  /** How often each message was refused for its size. */
  #refusals: Map<number, number> | null = null;
  #hasWarned = false;

  /** The record to send. `timed` is `stored` with its time, or `stored` itself. */
  choose(stored: SpoolRecord, timed: SpoolRecord, hub: HubContext, isUrgent: boolean): SpoolRecord {
    const { link } = hub;
    const whole = this.#ids.apply(timed);
    const smallest = Math.min(this.#streams.smallest, this.payload.allowed, link.maxPayload);
    this.isChecking = false;
    if (whole.size <= smallest && this.#refusals === null) return whole;
    const untimed = timed === stored ? whole : this.#ids.apply(stored);
    const { idBytes } = stored;
    const sizes: Sizes = [whole.size, untimed.size, stored.size - idBytes];
    const ofHub = formWithin(link.maxPayload, sizes);
    const longest = Math.max(ofHub, this.#formForStream(stored, sizes, hub));
    let form = Math.max(longest, this.#formForAccount(sizes));
    const size = sizes[longest] as number;
    // A test of the account's limit may close the link, which would delay an urgent message.
    const mayRetest = sizes[form] !== size && !isUrgent && link.mayClose && hub.budget.hasNoDebt;
    if (mayRetest && this.payload.retest(size, hub.now)) form = longest;
    if (form === WHOLE) return whole;
    if (timed !== stored && !this.#hasWarned && sizes[BARE] <= link.maxPayload) {
      this.#hasWarned = true;
      link.log("warn", `sends a message on ${goQuote(stored.subject)} ${WITHOUT_TIME}`);
    }
    if (ofHub === BARE && link.isNews(WITHOUT_ID))
      link.log("warn", `sends a message on ${goQuote(stored.subject)} ${WITHOUT_ID}`);
    return form === UNTIMED || idBytes === 0 ? untimed : stored.withoutId();
  }

  refused(seq: number, refusal: Refusal): void {
    this.#ids.refused(seq, refusal);
    if (refusal.code !== TOO_LARGE) return;
    this.#refusals ??= new Map();
    setBounded(this.#refusals, seq, (this.#refusals.get(seq) ?? 0) + 1);
  }

  learn(facts: StreamFacts, now: Millis): void {
    const isRelevant = this.#refusals !== null || this.#streams.smallest < Infinity;
    if (isRelevant || facts.maxMessageSize < Infinity) this.#streams.learn(facts, now);
  }

  linkChanged(): void {
    this.payload.linkChanged();
    this.#streams.expire();
  }

  reloaded(): void {
    this.payload.reset();
    this.#streams.expire();
  }

  /** The spool is empty, and no message is in flight. */
  clear(): void {
    this.#refusals = null;
    this.#ids.clear();
    this.payload.passed(this.payload.largest);
  }

  /** Where the hub does not tell the limit, each refusal shortens the message by one step. */
  #formForStream({ seq, subject }: SpoolRecord, sizes: Sizes, hub: HubContext): number {
    const limit = this.#streams.of(subject);
    if (limit === undefined) {
      const steps = sizes[WHOLE] > sizes[UNTIMED] ? [WHOLE, UNTIMED, BARE] : [WHOLE, BARE];
      return steps[(this.#refusals?.get(seq) ?? 0) % REFUSAL_CYCLE] ?? WHOLE;
    }
    const form = formWithin(limit.size, sizes);
    if (sizes[form] === sizes[WHOLE]) return form;
    this.#streams.check(limit, subject, hub);
    this.isChecking = limit.isChecking;
    return form;
  }

  #formForAccount([whole, untimed, bare]: Sizes): number {
    const { payload } = this;
    if (untimed > payload.allowed && payload.mayFitWithout(untimed, untimed - bare)) return BARE;
    return payload.rulesOut(whole, untimed) ? UNTIMED : WHOLE;
  }
}
