/**
 * Finds the streams that the hub's API does not list: those in other accounts, on further leaf
 * nodes, or behind permissions. A stream is one of the hub's subscriptions. So the first message
 * for each subscription is a trial: it has a reply subject, and a stream answers it.
 */
import { intersect, isSubset, type Latin1, type Millis } from "../../core/index.ts";
import { Patterns } from "../patterns.ts";
import type { SpoolRecord } from "../record.ts";
import type { LookupOwner } from "./stream-lookup.ts";

const ANSWER_WAIT: Millis = 250;
/** Sending waits for a trial, until this many on one link have had no answer. */
const MAX_AWAITED = 4;
const MAX_UNTRIED = 64;
/**
 * One import or mapping may lead to both a stream and plain subscribers, so an answer counts only
 * for its own subject. With more known subjects than this, it counts for the whole subscription.
 */
const MAX_LITERALS = 16;

interface Trial {
  readonly subject: Latin1;
  readonly subscriptions: readonly Latin1[];
  cancelTimeout(): void;
}

export class Trials {
  readonly #owner: LookupOwner;
  #untried = new Patterns();
  /** By sequence. A trial stays listed after its timeout, because a late answer is as good. */
  readonly #trials = new Map<number, Trial>();
  readonly #open = new Set<number>();
  #unanswered = 0;

  constructor(owner: LookupOwner) {
    this.#owner = owner;
  }

  get isOpen(): boolean {
    return this.#open.size > 0;
  }

  get isAwaited(): boolean {
    return this.#open.size > 0 && this.#unanswered < MAX_AWAITED;
  }

  /** The next message for each of these subscriptions will be a trial. */
  add(subscriptions: readonly Latin1[]): void {
    this.#untried = new Patterns([...this.#untried.list, ...subscriptions].slice(-MAX_UNTRIED));
  }

  isDue(record: SpoolRecord): boolean {
    return this.#untried.match(record) && record.replyEnd === 0;
  }

  sent({ seq, subject }: SpoolRecord): void {
    const { list } = this.#untried;
    const subscriptions = list.filter((one) => isSubset(subject, one));
    this.#untried = new Patterns(list.filter((one) => !subscriptions.includes(one)));
    const cancelTimeout = this.#owner.requests.timeout(ANSWER_WAIT, () => {
      this.#open.delete(seq);
      this.#unanswered++;
    });
    this.#open.add(seq);
    this.#trials.set(seq, { subject, subscriptions, cancelTimeout });
    const [oldest = 0] = this.#trials.keys();
    if (this.#trials.size > MAX_UNTRIED) this.#trials.delete(oldest);
  }

  has(seq: number): boolean {
    return this.#trials.size > 0 && this.#trials.has(seq);
  }

  /** A stream in this JetStream domain has acknowledged or refused a trial. */
  answered(seq: number, domain: string): void {
    const trial = this.#trials.get(seq);
    if (trial === undefined) return;
    this.#trials.delete(seq);
    this.#open.delete(seq);
    trial.cancelTimeout();
    const { stored } = this.#owner;
    const isLiteral = stored.of("acked").length < MAX_LITERALS && !this.#isFurtherLeaf(domain);
    const learned = isLiteral ? trial.subject : this.#commonInterest(trial.subject);
    if (stored.add("acked", learned)) this.add(trial.subscriptions);
  }

  /** A stream on another leaf node of the link's account needs no import, so its interest is exact. */
  #isFurtherLeaf(domain: string): boolean {
    const { link } = this.#owner;
    const api = `$JS.${domain}.API.`;
    return api !== link.apiPrefix && [...link.interest()].some((one) => one.startsWith(api));
  }

  /** The subjects that reach all the subscriptions that `subject` reaches, and so the stream's. */
  #commonInterest(subject: Latin1): Latin1 {
    let common: Latin1 | null = null;
    for (const one of this.#owner.link.interest()) {
      if (isSubset(subject, one)) common = intersect((common ?? one).split("."), one.split("."));
    }
    return common ?? subject;
  }
}
