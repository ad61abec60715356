/**
 * Finds the streams that the hub's API does not list: those in other accounts, on further leaf
 * nodes, or behind permissions. A stream is one of the hub's subscriptions. So the first message
 * for each subscription is a trial: it has a reply subject, and a stream answers it.
 *
 * A new stream on a subject that already has a subscriber brings no new interest. So trials are
 * repeated while messages flow, at intervals that grow with the age of the link. They cost no packet.
 */
import {
  type Assurance,
  collide,
  intersect,
  isSubset,
  type Latin1,
  type LazyMap,
  type Millis,
  NO_ENTRIES,
  withEntry,
} from "../../../core/index.ts";
import { backoff } from "../../backoff.ts";
import type { SpoolRecord } from "../../record.ts";
import type { HubContext } from "../connection.ts";
import { Subscriptions } from "./subscriptions.ts";

/** It starts when the hub has confirmed the message, and is for the streams that its word does not cover. */
const ANSWER_WAIT: Millis = 250;
/** Sending waits for a first trial, until this many on one link have had no answer. */
const MAX_AWAITED = 4;
/** So many trials stay listed after their timeout. */
const MAX_TRIALS = 64;
/**
 * One import or mapping may lead to both a stream and plain subscribers, so an answer counts only
 * for its own subject. With more known subjects than this, it counts for the whole subscription.
 */
const MAX_LITERALS = 16;
const MIN_REPEAT: Millis = 5000;
const MAX_REPEAT: Millis = 300_000;

/**
 * - `awaited`: sending waits for the hub's own answer. `passing`: it does not.
 * - `follower`: a message for a subscription whose first trial is open. It shares that trial's timeout.
 */
export type TrialKind = "awaited" | "passing" | "follower";

interface Trial {
  readonly subject: Latin1;
  /** Ends the wait for its answer. */
  close(): void;
}

export class Trials {
  readonly #hub: HubContext;
  readonly #startedAt: Millis;
  /** The subscriptions whose next message is a trial: new ones, and those that had one before. */
  readonly #untried = new Subscriptions();
  #repeated = new Subscriptions();
  /** The subscriptions whose first trial is open. */
  readonly #followed = new Subscriptions();
  #followers = 0;
  #repeatAt: Millis;
  /** By sequence. A trial stays listed after its timeout, because a late answer is as good. */
  #trials: LazyMap<number, Trial> = NO_ENTRIES;
  /** The numbers of timeouts that are running, and of those that sending waits for. */
  #open = 0;
  #awaited = 0;
  #unanswered = 0;
  /** There is a sign of JetStream at or behind the hub, whatever its API says. */
  #mayHideStreams: boolean;

  constructor(hub: HubContext) {
    const { link, now } = hub;
    this.#hub = hub;
    this.#startedAt = now;
    this.#repeatAt = now + MIN_REPEAT;
    this.#mayHideStreams = link.hasJetStream;
  }

  get isOpen(): boolean {
    return this.#open > 0;
  }

  get isAwaited(): boolean {
    return this.#awaited > 0;
  }

  subscribed(subject: Latin1): void {
    if (this.#isSpooled(subject)) this.#untried.add([subject]);
  }

  /** A stream was forgotten, and may return without new interest. */
  expectHiddenStreams(): void {
    this.#mayHideStreams = true;
  }

  /** HOT PATH. Whether a message that needs no acknowledgement should ask for one. */
  kindFor(record: SpoolRecord): TrialKind | null {
    const { now, link } = this.#hub;
    if (now >= this.#repeatAt) this.#repeat(now);
    if (record.replyEnd !== 0 || !link.hasInbox || link.isSite) return null;
    const isLikely = this.#mayHaveStreams;
    if (!isLikely && !link.mayHideJetStream) return null;
    const mayWait = isLikely && this.#unanswered < MAX_AWAITED;
    if (this.#untried.match(record)) return mayWait ? "awaited" : "passing";
    if (this.#followed.match(record)) return "follower";
    return this.#repeated.match(record) ? "passing" : null;
  }

  sent({ seq, subject }: SpoolRecord, kind: TrialKind): void {
    if (kind === "follower") return void this.#followers++;
    const subscriptions = this.#untried.take(subject);
    const followers = this.#followers;
    this.#repeated.take(subject);
    this.#followed.add(subscriptions);
    const resume = kind === "awaited" ? this.#pauseSending() : null;
    const close = this.#wait("tried", (isAnswered) => {
      this.#followed.delete(subscriptions);
      if (isAnswered) resume?.();
      // The stream may also answer the followers that have other subjects.
      if (isAnswered && this.#followers > followers) this.#wait("tried", () => {});
    });
    this.#list(seq, { subject, close });
  }

  /** Notices an answer to a message whose confirmation does not wait for one. */
  watch({ seq, subject }: SpoolRecord): void {
    // Under a flood, the older entries must stay until their answers can have come.
    if (this.#trials.size < MAX_TRIALS || seq % MAX_TRIALS === 0)
      this.#list(seq, { subject, close() {} });
  }

  /** HOT PATH. A stream has answered a message. Returns its subject if it was a trial. */
  answered(seq: number): Latin1 | null {
    const trial = this.#trials.size === 0 ? undefined : this.#trials.get(seq);
    if (trial === undefined) return null;
    this.#trials.delete(seq);
    trial.close();
    return trial.subject;
  }

  /** Records that a stream in this JetStream domain stores the subject. */
  learn(subject: Latin1, domain: string): void {
    const { stored, link } = this.#hub;
    const isLiteral = stored.of("acked").length < MAX_LITERALS && !this.#isFurtherLeaf(domain);
    const subscriptions = [...link.interest()].filter((one) => isSubset(subject, one));
    // The subscription's other subjects may reach the stream too.
    if (stored.add("acked", isLiteral ? subject : commonTo(subscriptions, subject)))
      this.#untried.add(subscriptions);
  }

  get #mayHaveStreams(): boolean {
    const { api, link } = this.#hub;
    this.#mayHideStreams ||= link.reachesJetStream || api.state === "answering";
    // Another member of a cluster may have JetStream, and the API could not be asked.
    return this.#mayHideStreams || (link.isClustered && api.state === "unknown");
  }

  /** A leading wildcard of the spool does not cover inboxes and the subjects of servers. */
  #isSpooled(subject: Latin1): boolean {
    const isReserved = subject.startsWith("$") || subject.startsWith("_");
    return this.#hub.subjects.some(
      (own) => (!isReserved || own[0] === subject[0]) && collide(own, subject),
    );
  }

  #repeat(now: Millis): void {
    this.#repeatAt = now + backoff(now - this.#startedAt, 1, MIN_REPEAT, MAX_REPEAT);
    const subscriptions = [...this.#hub.link.interest()].filter((one) => this.#isSpooled(one));
    this.#repeated = new Subscriptions(subscriptions);
  }

  /** The hub's subscribers must not wait for a further line, so this ends before the trial may. */
  #pauseSending(): () => void {
    this.#awaited++;
    return this.#wait("safe", (isAnswered) => {
      this.#awaited--;
      if (!isAnswered) this.#unanswered++;
    });
  }

  /** Waits for answers to what was sent so far. Returns the function that reports an answer. */
  #wait(after: Assurance, ended: (isAnswered: boolean) => void): () => void {
    let isOpen = true;
    const end = (isAnswered: boolean): void => {
      if (!isOpen) return;
      isOpen = false;
      cancelTimeout();
      this.#open--;
      ended(isAnswered);
    };
    const expired = (): void => {
      end(false);
      this.#hub.decided();
    };
    const cancelTimeout = this.#hub.requests.timeout(ANSWER_WAIT, expired, after);
    this.#open++;
    return () => end(true);
  }

  #list(seq: number, trial: Trial): void {
    this.#trials = withEntry(this.#trials, seq, trial);
    for (const oldest of this.#trials.keys()) {
      if (this.#trials.size <= MAX_TRIALS + this.#open) break;
      this.#trials.delete(oldest);
    }
  }

  /** A stream on another leaf node of the link's account needs no import, so its interest is exact. */
  #isFurtherLeaf(domain: string): boolean {
    const { link } = this.#hub;
    const api = `$JS.${domain}.API.`;
    return api !== link.apiPrefix && [...link.interest()].some((one) => one.startsWith(api));
  }
}

/** The subjects that reach all the subscriptions that `subject` reaches, and so the stream's. */
function commonTo(subscriptions: readonly Latin1[], subject: Latin1): Latin1 {
  let common: Latin1 | null = null;
  for (const one of subscriptions) common = intersect((common ?? one).split("."), one.split("."));
  return common ?? subject;
}
