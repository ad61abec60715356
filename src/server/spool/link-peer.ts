/** HOT PATH (bench rows with a spool). One leaf link, as the sender of one lane of a spool sees it. */
import {
  type BaseEngine,
  goQuote,
  hashBytes,
  type Latin1,
  type LeafState,
  type Link,
  type Match,
  Message,
  type PacedOutput,
  pendingLimit,
  type QueueGroup,
  subjectOf,
  waitingFor,
} from "../../core/index.ts";
import {
  BY_ACK,
  BY_PONG,
  type Confirmation,
  type Hub,
  type Peer,
  type Spool,
  type SpoolRecord,
  type Verdict,
  withRemainingExpiry,
} from "../../spool/index.ts";
import { ByteWriter } from "../../storage/index.ts";
import type { SpoolLink } from "./spool-link.ts";
import type { SubjectPolicy } from "./wanted.ts";

/** The most that waits behind a full window, and so in front of live traffic. */
const MAX_WAITING_BYTES = 32 * 1024;
const MAX_BATCH_BYTES = 1024 * 1024;

const NO_INBOX = 'no acknowledgement could return, because the link may not receive "_INBOX.>"';
const NO_STREAM = "no stream at the other end takes it now (no responders)";

export class LinkPeer implements Peer {
  readonly link: Link;
  obstacle = "";
  readonly #shared: SpoolLink;
  readonly #spool: Spool;
  readonly #hub: Hub;
  readonly #engine: BaseEngine;
  readonly #leaf: LeafState;
  readonly #output: PacedOutput;
  readonly #policy: SubjectPolicy;
  readonly #isUrgent: boolean;
  readonly #message = new Message();
  readonly #lastSubject = new ByteWriter();
  #match: Match | null = null;
  #groups: QueueGroup[] | null = null;
  #needsAck = false;

  constructor(shared: SpoolLink, spool: Spool, policy: SubjectPolicy, isUrgent: boolean) {
    this.#shared = shared;
    this.#spool = spool;
    this.#policy = policy;
    this.#isUrgent = isUrgent;
    this.link = shared.link;
    this.#hub = shared.hub;
    this.#engine = shared.engine;
    this.#leaf = shared.leaf;
    this.#output = shared.output;
    this.#message.owned = true;
  }

  get safeRate(): number {
    return this.#hub.safeRate;
  }

  get position(): number {
    return this.#output.position(this.link, this.#isUrgent);
  }

  get asked(): number {
    return this.answered + this.#output.window.unanswered;
  }

  get answered(): number {
    return this.#output.window.answered;
  }

  get confirmed(): number {
    return this.#output.confirmed(this.#isUrgent);
  }

  /**
   * The sender may run while a mapped or imported message is being delivered. At `import_depth`,
   * the link could not rewrite a message for its filter, and would drop it.
   */
  get isReady(): boolean {
    // Without a shaper, the link has no urgent queue whose positions a PONG could confirm.
    if (this.#isUrgent && this.#output.shaper === null) return false;
    return this.link.state === "active" && !this.#engine.router.rewriter.isFull;
  }

  room(): number {
    const { link } = this;
    if (!this.isReady) return 0;
    const { shaper, window } = this.#output;
    if (shaper !== null) return shaper.room(this.#isUrgent);
    const { bytes, inFlight } = window;
    // A little more than the window takes makes it grow.
    const extra = Math.min(bytes / 4, MAX_WAITING_BYTES, pendingLimit(this.#engine, link) / 2);
    const room = Math.ceil(Math.max(0, bytes - inFlight) + extra);
    return Math.min(room, MAX_BATCH_BYTES) - waitingFor(link);
  }

  judge(record: SpoolRecord): Verdict {
    const hub = this.#hub;
    const verdict = this.#judgeByLink(withRemainingExpiry(record, this.#spool.queue));
    if (verdict === "blocked" || verdict === "unneeded") return verdict;
    hub.now = this.#engine.now;
    this.#needsAck = hub.needsAck(record);
    if (this.#needsAck) return this.#judgeForStream(record, verdict);
    if (verdict === "wanted") return hub.mustWait(this.#isUrgent) ? "wait" : verdict;
    const isKept = verdict === "unwanted" && this.#spool.settings.noInterest === "keep";
    this.obstacle = "";
    return isKept || !hub.mayBeStored() ? verdict : "blocked";
  }

  send(record: SpoolRecord): Confirmation {
    const shared = this.#shared;
    const isTrial = !this.#needsAck && this.#hub.isTrial(record);
    const asksForAck = this.#needsAck || isTrial;
    const m = asksForAck
      ? shared.useInbox().withReply(shared.port, this.#message, record.seq)
      : this.#message;
    if (m.size > shared.largest) shared.largest = m.size;
    shared.isSending = true;
    shared.sendsUrgent = this.#isUrgent;
    try {
      // No stream will see a message that the remote's filter drops.
      if (shared.port.forward(this.link, m, this.#match as Match, this.#groups) === 0)
        return BY_PONG;
    } finally {
      shared.isSending = shared.sendsUrgent = false;
      if (asksForAck) m.release();
    }
    if (isTrial || record.replyEnd !== 0) this.askToConfirm(true);
    return this.#needsAck ? BY_ACK : this.#hub.sent(record, isTrial);
  }

  decide(record: SpoolRecord | null): Confirmation {
    return this.#hub.decide(record);
  }

  askToConfirm(atOnce: boolean): void {
    this.#shared.askToConfirm(atOnce && !this.#isUrgent);
  }

  missedAck(silent: readonly Latin1[]): void {
    this.#hub.missedAck(silent);
  }

  /** A stream has no interest while it has no leader, so `no_interest` does not apply. */
  #judgeForStream(record: SpoolRecord, verdict: Verdict): Verdict {
    if (!this.#shared.hasInbox) {
      this.#shared.denials.add(record, "inbox", this.#engine.now);
      return this.#blocked("error", NO_INBOX);
    }
    if (verdict === "wanted") return verdict;
    this.#hub.missedAck();
    return this.#blocked("warn", NO_STREAM);
  }

  /** Judges by the link's permissions, limits and interest. */
  #judgeByLink(record: SpoolRecord): Verdict {
    const { link } = this;
    const { sendFilter, quietSend } = this.#leaf;
    const m = this.#point(record);
    const { account } = link;
    const match = sendFilter === null ? account.resolve(m) : account.resolveForFilters(m);
    const isPermitted =
      (sendFilter === null || match.allows(sendFilter, this.#subject)) &&
      (quietSend === null || !record.isReserved || quietSend.allows(record.subject));
    if (!isPermitted) {
      if (record.isReserved && this.#policy.isUnneeded(link, record.subject)) return "unneeded";
      this.#shared.denials.add(record, "subject", this.#engine.now);
      return this.#blocked("error", "the link's permissions do not allow it");
    }
    const limit = this.#shared.maxPayload;
    if (link.headers && record.size > limit && record.addedBytes > 0) {
      this.#point(record.withoutId());
      if (m.size <= limit) this.#log("warn", "sends", "without Nats-Msg-Id, to fit max_payload");
    }
    if (m.size - (link.headers ? 0 : m.headerLength) > limit) {
      return this.#blocked("error", `it is above the other end's max_payload of ${limit}`);
    }
    this.#match = match;
    this.#groups = null;
    const { servers, queues } = match.result;
    const verdict = queues.length > 0 ? this.#chooseGroups(record, queues) : "unwanted";
    for (const sub of servers) if (sub.link === link) return "wanted";
    if (verdict !== "unwanted" || !record.isReserved) return verdict;
    return this.#policy.isUnneeded(link, record.subject) ? "unneeded" : verdict;
  }

  /** Names each queue group behind the link that has not had the message. */
  #chooseGroups(record: SpoolRecord, queues: readonly QueueGroup[]): Verdict {
    const filter = this.#leaf.sendFilter;
    let verdict: Verdict = "unwanted";
    for (const group of queues) {
      if (!group.remote || !group.subs.some(this.#isBehindLink)) continue;
      if (record.wasServed(group.name)) verdict = "served";
      else if (filter?.denies(record.subject, group.name) !== true) {
        (this.#groups ??= []).push(group);
      }
    }
    return this.#groups === null ? verdict : "wanted";
  }

  readonly #isBehindLink = (sub: { readonly link: Link }): boolean => sub.link === this.link;
  readonly #subject = (): ReturnType<typeof subjectOf> => subjectOf(this.#message);

  #blocked(level: "warn" | "error", why: string): Verdict {
    this.obstacle = why;
    this.#log(level, "keeps", `but cannot send it: ${why}`);
    return "blocked";
  }

  /** Each kind of problem is logged once per link. */
  #log(level: "warn" | "error", verb: string, problem: string): void {
    if (!this.#shared.isNews(problem)) return;
    this.#shared.log(level, `${verb} a message on ${goQuote(this.#subject())} ${problem}`);
  }

  /** A record holds a whole frame, so the message is routed in place. */
  #point(record: SpoolRecord): Message {
    const m = this.#message;
    // A repeated subject keeps its hash and the account's last answer.
    const isRepeated = this.#repeatsSubject(record);
    m.bytes = record.bytes;
    m.view = record.view;
    m.subjectStart = record.subjectStart;
    m.subjectEnd = record.subjectEnd;
    if (!isRepeated) {
      m.hash = hashBytes(this.#engine.accounts.hashKey, m.bytes, m.subjectStart, m.subjectEnd);
      m.matchedIn = null;
    }
    m.restStart = record.subjectEnd + 1;
    m.replyStart = record.replyStart;
    m.replyEnd = record.replyEnd;
    m.headerStart = record.headerStart;
    m.headerEnd = record.headerEnd;
    m.headerLength = record.headerLength;
    m.sizeStart = record.sizeStart;
    m.sizeEnd = record.payloadStart - 2;
    m.size = record.size;
    m.payloadStart = record.payloadStart;
    m.frameEnd = record.end;
    return m;
  }

  /** Compares with a copy, because the buffer of the previous record may have been reused. */
  #repeatsSubject({ bytes, subjectStart, subjectEnd }: SpoolRecord): boolean {
    const last = this.#lastSubject;
    const length = subjectEnd - subjectStart;
    let same = 0;
    if (last.length === length) {
      while (same < length && last.bytes[same] === bytes[subjectStart + same]) same++;
      if (same === length) return true;
    }
    last.length = 0;
    last.put(bytes, subjectStart, subjectEnd);
    return false;
  }
}
