/**
 * HOT PATH. `confirm: auto` on one link: finds out which subjects a stream stores, by lookups and
 * trials, and what it means when a known stream is silent. All subjects here are those after the `prefix`.
 */
import { isSubset, type Latin1, type Millis } from "../../../core/index.ts";
import { backoff } from "../../backoff.ts";
import { type Subjected, withSubject } from "../../patterns.ts";
import { BY_ACK, BY_PONG, type Confirmation, UNDECIDED } from "../../peer.ts";
import type { Refusal } from "../../policy.ts";
import type { Prefix } from "../../prefix.ts";
import type { SpoolQueue } from "../../queue.ts";
import { SpoolRecord } from "../../record.ts";
import type { SpoolSettings } from "../../types.ts";
import type { Change, HubContext } from "../connection.ts";
import type { Decision, Method } from "../decision.ts";
import { domainOf } from "../publish-ack.ts";
import type { Finding } from "../stream-api.ts";
import { type Bypassed, FORGET_AFTER, type Silence, SilentSubjects } from "./silent-subjects.ts";
import { StreamLookup } from "./stream-lookup.ts";
import { SubscriberPacer } from "./subscriber-pacer.ts";
import { type TrialKind, Trials } from "./trials.ts";

/** Messages per second of a backlog for a nats-server stream that cannot acknowledge. */
const FALLBACK_RATE = 10_000;
const MAX_VERIFY_DELAY: Millis = 3_600_000;
const UNAVAILABLE =
  "messages until the hub can say which streams store them: JetStream is unavailable (no leader)";

/** What this folder needs of the spool. */
export interface AutoOwner {
  readonly queue: SpoolQueue;
  readonly settings: SpoolSettings;
  readonly prefix: Prefix;
  readonly bypassed: Bypassed;
  review(change: Change): void;
}

interface ProbingHub extends HubContext {
  silenceOn(subject: Latin1): Refusal;
  probe(refusal: Refusal, subject: Latin1, done: (finding: Finding) => void): boolean;
}

export class AutoConfirm {
  readonly #spool: AutoOwner;
  readonly #hub: ProbingHub;
  readonly #lookup: StreamLookup;
  readonly #trials: Trials;
  readonly #silent: SilentSubjects;
  readonly #pacer: SubscriberPacer | null;
  readonly #record = new SpoolRecord();
  readonly #startedAt: Millis;
  /** A subject of a known stream that has no interest, and when to ask whether the stream exists. */
  #unserved: Latin1 | null = null;
  #verifyAt: Millis = 0;

  constructor(spool: AutoOwner, hub: ProbingHub) {
    this.#spool = spool;
    this.#hub = hub;
    this.#startedAt = hub.now;
    this.#lookup = new StreamLookup(hub);
    this.#trials = new Trials(hub);
    this.#silent = new SilentSubjects(hub, spool.bypassed);
    this.#pacer = hub.link.isNatsServer ? new SubscriberPacer(hub) : null;
  }

  /** Why messages that were sent are not confirmed, or "". */
  get refusal(): string {
    return this.#isUnavailable && this.#spool.queue.count > 0 ? UNAVAILABLE : "";
  }

  /** A nats-server drops what exceeds a stream's queue, and only acknowledgements show its length. */
  get safeRate(): number {
    const { isNatsServer, hasJetStream, isClustered, hasInbox } = this.#hub.link;
    if (!isNatsServer) return 0;
    const isBlind = hasInbox ? this.#lookup.hasSilentStream : hasJetStream || isClustered;
    return isBlind ? FALLBACK_RATE : 0;
  }

  /** Whether undecided subjects will stay so for a while. */
  get isDecisionFar(): boolean {
    return this.#lookup.state === "paused";
  }

  /** The link's permissions or the spool's subjects have changed. */
  resetLookups(): void {
    this.#lookup.reset();
  }

  subscribed(subject: Latin1): void {
    this.#trials.subscribed(subject);
  }

  /** `isUnwanted`: the hub has no subscriber for the message. */
  methodOf(m: Subjected, isUnwanted: boolean): Method {
    const { link, stored } = this.#hub;
    if (!link.hasInbox) return "pong";
    if (stored.all.match(m)) return this.#spool.bypassed.patterns.match(m) ? "bypass" : "ack";
    // A message that waits for a subscriber in any case needs no lookup.
    if (isUnwanted && this.#spool.settings.noInterest === "keep") return "pong";
    return this.#lookup.isUndecided(m) ? "undecided" : "pong";
  }

  /** Whether an ordinary message that no known stream stores must wait for a lookup, a trial or a slow subscriber. */
  mustWait(method: Method): boolean {
    if (method === "undecided" && this.#lookup.state === "awaited") return true;
    return this.#trials.isAwaited || this.#pacer?.isFull === true;
  }

  /** The hub has no interest in a subject of a known stream. */
  unserved(record: SpoolRecord): void {
    this.#unserved ??= record.subject;
  }

  trialFor({ method, record }: Decision): TrialKind | null {
    return method === "ack" ? null : this.#trials.kindFor(record);
  }

  /** A message that no known stream confirms was sent. Returns what confirms it. */
  sent({ method, record }: Decision, trial: TrialKind | null): Confirmation {
    this.#pacer?.sent(record.end - record.subjectStart);
    if (trial !== null) this.#trials.sent(record, trial);
    else if (method === "bypass") this.#trials.watch(record);
    return trial !== null || method === "undecided" ? UNDECIDED : BY_PONG;
  }

  /** What confirms a message that was sent with a reply subject and has had no answer. */
  decide(m: Subjected): Confirmation {
    const method = this.methodOf(m, false);
    if (method === "ack") return BY_ACK;
    return method === "undecided" || this.#trials.isOpen ? UNDECIDED : BY_PONG;
  }

  /** A stream has answered with `bytes[start, end)`. Returns whether that may decide other messages. */
  answered(
    seq: number,
    isRefused: boolean,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): boolean {
    const subject = this.#trials.answered(seq) ?? this.#undecidedSubject(seq, isRefused);
    if (subject !== null) this.#learn(subject, domainOf(bytes.subarray(start, end)));
    return subject !== null;
  }

  /** Draws the conclusion from a probe of a silent subject. Returns true if that ends its hold. */
  settlesSilence(local: Latin1, finding: Finding, silence: Silence | null): boolean {
    const outcome = this.#silent.judge(this.#spool.prefix.atHub(local), finding, silence);
    if (outcome === "open") return false;
    if (outcome === "forgotten") this.#trials.expectHiddenStreams();
    this.#spool.review(outcome === "forgotten" ? outcome : "decided");
    return true;
  }

  /** Call it before the senders run. */
  begin(now: Millis): void {
    this.#lookup.run(now);
    this.#pacer?.run(now);
  }

  /** Call it after the senders have run. Returns when to run again. */
  end(now: Millis): Millis {
    const { link } = this.#hub;
    this.#pacer?.run(now);
    if (this.#isUnavailable && link.isNews(UNAVAILABLE)) link.log("warn", `keeps ${UNAVAILABLE}`);
    return Math.min(this.#verify(now), this.#lookup.resumeAt, this.#pacer?.nextAt ?? Infinity);
  }

  get #isUnavailable(): boolean {
    return this.#hub.api.state === "unavailable" && this.#lookup.state !== "idle";
  }

  /**
   * The subject of an answered message, if no known stream stores it. Reading the message costs time,
   * so an acknowledgement is looked at only while lookups are not complete.
   */
  #undecidedSubject(seq: number, isRefused: boolean): Latin1 | null {
    const { link, stored } = this.#hub;
    if (link.isSite || (this.#lookup.state === "idle" && !isRefused)) return null;
    if (!this.#spool.queue.read(seq, this.#record)) return null;
    const subject = this.#spool.prefix.atHub(this.#record.subject);
    return stored.all.match(withSubject(subject)) ? null : subject;
  }

  /** A stream in this JetStream domain has answered on a subject that seemed to have none. */
  #learn(subject: Latin1, domain: string): void {
    this.#spool.bypassed.answered(subject);
    if (this.#hub.stored.all.list.some((one) => isSubset(subject, one))) return;
    this.#trials.learn(subject, domain);
    if (this.#lookup.state === "idle") this.#lookup.recheck(subject);
  }

  /** Asks whether a stream without interest still exists. Returns when to ask next. */
  #verify(now: Millis): Millis {
    const hub = this.#hub;
    const subject = this.#unserved;
    if (subject === null) return Infinity;
    if (now < this.#verifyAt) return this.#verifyAt;
    this.#unserved = null;
    this.#verifyAt = now + backoff(now - this.#startedAt, 1, FORGET_AFTER, MAX_VERIFY_DELAY);
    hub.probe(hub.silenceOn(subject), subject, (finding) => {
      if (this.settlesSilence(subject, finding, null) || !this.#silent.hasMissing) return;
      this.#unserved = subject;
      this.#verifyAt = hub.now + FORGET_AFTER;
    });
    return Infinity;
  }
}
