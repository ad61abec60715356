/** HOT PATH. Chooses what confirms each message on one link: a stream's acknowledgement or a PONG. */
import { collide, goQuote, type Latin1, type Millis } from "../../core/index.ts";
import type { SpoolRecord } from "../record.ts";
import { BY_ACK, BY_PONG, type Confirmation, UNDECIDED } from "../sending/peer.ts";
import type { Spool } from "../spool.ts";
import { domainOf, readPublishAck } from "./publish-ack.ts";
import { type HubLink, Requests } from "./requests.ts";
import type { StoredSubjects } from "./stored-subjects.ts";
import { type LookupOwner, StreamLookup } from "./stream-lookup.ts";
import { SubscriberPacer } from "./subscriber-pacer.ts";
import { Trials } from "./trials.ts";

/** Messages per second of a backlog for a nats-server stream that cannot acknowledge. */
const FALLBACK_RATE = 10_000;
/**
 * A new stream on a subject that already has a subscriber brings no new interest. So lookups are
 * repeated while messages flow, at intervals that grow with the age of the link.
 */
const MIN_REFRESH: Millis = 5000;
const MAX_REFRESH: Millis = 300_000;
/** The lookups that new interest may cause between two regular ones. */
const MAX_EXTRA_LOOKUPS = 8;
const DOMAIN_API = /^\$JS\.[^.]+\.API\./;
const UNAVAILABLE =
  "messages until the hub can say which streams store them: JetStream is unavailable (no leader)";
const SILENT = "none has answered for minutes; set confirm: stream to keep such messages";

export class Hub implements LookupOwner {
  readonly link: HubLink;
  readonly requests: Requests;
  readonly stored: StoredSubjects;
  subjects: readonly Latin1[] = [];
  now: Millis;
  readonly #spool: Spool;
  readonly #lookup = new StreamLookup(this);
  readonly #trials = new Trials(this);
  readonly #pacer: SubscriberPacer | null;
  readonly #startedAt: Millis;
  #refreshAt: Millis = 0;
  #hasNewInterest = true;
  #extraLookups = 0;
  /** There is a sign of JetStream at or behind the hub, whatever its API says. */
  #mayHideStreams = false;
  /** A trial was sent during the running lookup, when its stream may have had no leader. */
  #hasEarlyTrial = false;
  /** A message without interest was kept for the running lookup. */
  #hasKept = false;
  #wasUnavailable = false;
  /** A silent stream was forgotten, and may return without new interest. */
  #hasGivenUp = false;

  constructor(spool: Spool, link: HubLink, now: Millis) {
    this.#spool = spool;
    this.link = link;
    this.stored = spool.stored;
    this.requests = new Requests(link);
    this.now = this.#startedAt = now;
    this.#pacer = link.isNatsServer ? new SubscriberPacer(this) : null;
  }

  /** Why messages that were sent are not confirmed, or "". */
  get refusal(): string {
    return this.#lookup.isUnavailable && this.#spool.queue.count > 0 ? UNAVAILABLE : "";
  }

  /** A nats-server drops what exceeds a stream's queue, and only acknowledgements show its length. */
  get safeRate(): number {
    const { isNatsServer, hasJetStream, isClustered, hasInbox } = this.link;
    if (!isNatsServer || !this.#isAuto) return 0;
    const isBlind = hasInbox ? this.#lookup.hasSilentStream : hasJetStream || isClustered;
    return isBlind ? FALLBACK_RATE : 0;
  }

  /** Sets the spool's subjects, at the start and at each reload. */
  configure(subjects: readonly Latin1[]): void {
    this.subjects = subjects;
    this.#hasNewInterest = true;
    for (const subject of this.link.interest()) this.subscribed(subject);
  }

  subscribed(subject: Latin1): void {
    this.#mayHideStreams ||= DOMAIN_API.test(subject);
    if (!this.#isSpooled(subject)) return;
    this.#hasNewInterest = true;
    this.#trials.add([subject]);
  }

  needsAck(record: SpoolRecord): boolean {
    const { confirm } = this.#spool.settings;
    if (confirm !== "auto") return confirm === "stream";
    return this.stored.all.match(record) && this.link.hasInbox;
  }

  /** Whether a message that needs no acknowledgement must wait. It starts the lookups that are due. */
  mustWait(isUrgent: boolean): boolean {
    if (!this.#isAuto) return false;
    if (this.#hasNewInterest || this.now >= this.#refreshAt) this.#refresh();
    if (this.#lookup.isAwaited) return true;
    return !isUrgent && (this.#trials.isAwaited || this.#pacer?.isFull === true);
  }

  /** Whether a message without interest may belong to a stream that has no leader now. */
  mayBeStored(): boolean {
    this.mustWait(false);
    this.#hasKept ||= this.#lookup.isUndecided;
    return this.#lookup.isUndecided;
  }

  /** Whether a message that needs no acknowledgement should ask for one. */
  isTrial(record: SpoolRecord): boolean {
    const mayHaveStreams = this.#mayHideStreams || this.#lookup.isAnswered;
    return mayHaveStreams && this.#isAuto && this.link.hasInbox && this.#trials.isDue(record);
  }

  /** A message that needs no acknowledgement was sent. */
  sent(record: SpoolRecord, isTrial: boolean): Confirmation {
    if (!this.#isAuto) return BY_PONG;
    this.#pacer?.sent(record.end - record.subjectStart);
    if (isTrial) {
      this.#trials.sent(record);
      this.#hasEarlyTrial ||= this.#lookup.isUndecided;
    }
    return isTrial || this.#lookup.isUndecided ? UNDECIDED : BY_PONG;
  }

  decide(record: SpoolRecord | null): Confirmation {
    if (this.#spool.settings.confirm === "stream") return BY_ACK;
    if (record === null ? !this.stored.all.isEmpty : this.needsAck(record)) return BY_ACK;
    return this.#isAuto && (this.#lookup.isUndecided || this.#trials.isOpen) ? UNDECIDED : BY_PONG;
  }

  /** Takes an answer to the message `seq`. Its body is `bytes[start, end)`. */
  answer(seq: number, bytes: Uint8Array, start: number, end: number): void {
    const refusal = readPublishAck(bytes, start, end);
    if (refusal === undefined) return;
    if (this.#trials.has(seq)) this.#trials.answered(seq, domainOf(bytes.subarray(start, end)));
    this.#spool.answer(seq, refusal, this.now);
  }

  /**
   * A known stream does not answer. If the API cannot tell whether it still exists, its `silent`
   * subjects are forgotten, because their subscribers would otherwise never get another message.
   */
  missedAck(silent?: readonly Latin1[]): void {
    if (!this.#isAuto) return;
    const { isAnswered, isUnavailable } = this.#lookup;
    if (silent !== undefined && !isUnavailable) {
      const listed = isAnswered ? [] : this.stored.forget("listed", silent);
      for (const subject of [...listed, ...this.stored.forget("acked", silent)]) {
        this.link.log("warn", `no longer waits for a stream on ${goQuote(subject)}: ${SILENT}`);
        this.#hasGivenUp = this.#mayHideStreams = true;
      }
    }
    if (this.now >= this.#refreshAt) this.#refresh();
  }

  lookedUp(hasForgotten: boolean): void {
    if (hasForgotten || this.#hasKept) this.#spool.reconsiderAll();
    if (this.#hasEarlyTrial) this.#repeatTrials();
    this.#hasKept = this.#hasEarlyTrial = false;
  }

  /** Runs the spool, and the timeouts that its sending depends on. */
  run(now: Millis): void {
    const lookup = this.#lookup;
    this.now = now;
    this.requests.expire(now);
    lookup.run(now);
    this.#spool.run();
    this.#pacer?.run(now);
    if (lookup.isUnavailable && !this.#wasUnavailable)
      this.link.log("warn", `keeps ${UNAVAILABLE}`);
    this.#wasUnavailable = lookup.isUnavailable;
    const next = Math.min(
      this.requests.schedule(now),
      lookup.nextAt,
      this.#pacer?.nextAt ?? Infinity,
    );
    if (next < Infinity) this.#spool.wakeAt(next);
  }

  get #isAuto(): boolean {
    return this.#spool.settings.confirm === "auto";
  }

  /** A leading wildcard of the spool does not cover inboxes and the subjects of servers. */
  #isSpooled(subject: Latin1): boolean {
    const isReserved = subject.startsWith("$") || subject.startsWith("_");
    return this.subjects.some(
      (own) => (!isReserved || own[0] === subject[0]) && collide(own, subject),
    );
  }

  #repeatTrials(): void {
    this.#trials.add([...this.link.interest()].filter((one) => this.#isSpooled(one)));
  }

  #refresh(): void {
    const { now, link } = this;
    // Another member of a cluster may have JetStream.
    const hasJetStream = link.hasJetStream || (link.isClustered && !this.#lookup.isPossible);
    this.#mayHideStreams ||= hasJetStream;
    const isRegular = now >= this.#refreshAt;
    if (isRegular) {
      this.#refreshAt = now + Math.min(Math.max(now - this.#startedAt, MIN_REFRESH), MAX_REFRESH);
      this.#extraLookups = 0;
      // Without the API, only another trial finds a stream that had no leader at the last one.
      const hasUnlisted = this.#hasGivenUp || this.stored.of("acked").length > 0;
      if (hasUnlisted || (hasJetStream && !this.#lookup.isAnswered)) this.#repeatTrials();
    }
    if (isRegular || ++this.#extraLookups <= MAX_EXTRA_LOOKUPS)
      this.#lookup.start(this.#hasNewInterest);
    this.#hasNewInterest = false;
  }
}
