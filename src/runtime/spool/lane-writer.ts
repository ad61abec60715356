/** HOT PATH (bench rows with a spool). One leaf link, as the sender of one lane of a spool sees it. */
import {
  type BaseEngine,
  hashBytes,
  type Latin1,
  type LeafState,
  type Link,
  type Match,
  Message,
  type PacedOutput,
  type QueueGroup,
  queueGroup,
  roomForRelay,
  SERVED_GROUP,
  subjectOf,
} from "../../core/index.ts";
import {
  AT_SITE,
  type LaneOutput,
  type Reply,
  type Spool,
  type SpoolRecord,
  type Verdict,
  withRemainingExpiry,
} from "../../spool/index.ts";
import { ByteWriter } from "../../storage/index.ts";
import type { SpoolConnection } from "./spool-connection.ts";
import type { SubjectPolicy } from "./wanted.ts";

interface WriterOwner {
  readonly spool: Spool;
  deniesLocally(stored: SpoolRecord): boolean;
}

export class LaneWriter implements LaneOutput {
  readonly link: Link;
  obstacle = "";
  readonly #shared: SpoolConnection;
  readonly #owner: WriterOwner;
  readonly #engine: BaseEngine;
  readonly #leaf: LeafState;
  readonly #output: PacedOutput;
  readonly #policy: SubjectPolicy;
  readonly #isUrgent: boolean;
  readonly #message = new Message();
  readonly #lastSubject = new ByteWriter();
  #match: Match | null = null;
  #groups: QueueGroup[] | null = null;

  constructor(
    shared: SpoolConnection,
    owner: WriterOwner,
    policy: SubjectPolicy,
    isUrgent: boolean,
  ) {
    this.#shared = shared;
    this.#owner = owner;
    this.#policy = policy;
    this.#isUrgent = isUrgent;
    this.link = shared.link;
    this.#engine = shared.engine;
    this.#leaf = shared.leaf;
    this.#output = shared.output;
    this.#message.owned = true;
  }

  get position(): number {
    return this.#output.position(this.link, this.#isUrgent);
  }

  get written(): number {
    return this.#isUrgent ? this.#output.urgentHandedOver : this.#output.handedOver;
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

  get passedOn(): number {
    return this.#leaf.handover.safe(this.#output, this.#isUrgent);
  }

  /**
   * The sender may run while a mapped or imported message is being delivered. At `import_depth`,
   * the link could not rewrite a message for its filter, and would drop it.
   */
  get isReady(): boolean {
    // Without a shaper, the link has no urgent queue whose positions a PONG could confirm.
    if (this.#isUrgent && this.#output.shaper === null) return false;
    // Interest that was copied from a replaced link may be out of date.
    if (this.#leaf.inheritance !== null) return false;
    return this.link.state === "active" && !this.#engine.router.rewriter.isFull;
  }

  get pace(): number {
    return this.#output.window.pace;
  }

  get interestKey(): number {
    let key = 0;
    for (const { id, link } of (this.#match as Match).result.servers)
      if (link === this.link) key = (Math.imul(key, 65_599) + id) & 0x3fff_ffff;
    return key;
  }

  room(): number {
    return this.isReady ? roomForRelay(this.#engine, this.link, this.#isUrgent) : 0;
  }

  judge(record: SpoolRecord, stored = record): Verdict {
    if (stored !== record && this.#owner.deniesLocally(stored))
      return this.#blocked("the remote's export lists do not allow its local subject");
    return this.#judge(withRemainingExpiry(record, this.#owner.spool.queue));
  }

  send(record: SpoolRecord, reply: Reply, mark: string): boolean {
    const shared = this.#shared;
    const m =
      reply === "none"
        ? this.#message
        : shared.useInbox(reply).withReply(shared.port, this.#message, record.seq, reply, mark);
    shared.sending = record;
    shared.sendsUrgent = this.#isUrgent;
    const start = this.position;
    try {
      const groups = reply === "none" ? this.#groups : this.#withServed(record);
      const isSent = shared.port.forward(this.link, m, this.#match as Match, groups) > 0;
      if (isSent) shared.ownMessages++;
      if (isSent && reply === "first" && record.replyEnd === 0 && !this.#isUrgent)
        this.#output.defaultLinger.added(this.link, start, this.#engine.now);
      return isSent;
    } finally {
      shared.sending = null;
      shared.sendsUrgent = false;
      if (reply !== "none") m.release();
    }
  }

  askToConfirm(atOnce: boolean): void {
    this.#shared.askToConfirm(atOnce && !this.#isUrgent);
  }

  #judge(record: SpoolRecord): Verdict {
    const { link } = this;
    const { sendFilter, quietSend } = this.#leaf;
    const m = this.#point(record);
    const { account } = link;
    const match = sendFilter === null ? account.resolve(m) : account.resolveForFilters(m);
    const isPermitted =
      (sendFilter === null || match.allows(sendFilter, this.#subject)) &&
      (quietSend === null || !record.isReserved || quietSend.allows(record.subject));
    if (!isPermitted) {
      if (record.wasServed(AT_SITE)) return "unneeded";
      if (record.isReserved && this.#policy.isUnneeded(link, record.subject)) return "unneeded";
      // The original reports the real cause, and wider permissions would not release its copy.
      if (this.#policy.awaitsOriginal?.(link, record.subject) === true) return this.#blocked("");
      this.#shared.denials.add(record, "subject", this.#engine.now);
      return this.#blocked("the link's permissions do not allow it");
    }
    const limit = this.#shared.maxPayload;
    if (m.size - (link.headers ? 0 : m.headerLength) > limit) {
      return this.#blocked(`it is above the other end's max_payload of ${limit}`);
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

  /** A site's spool must not give the message to a queue group that has had it. */
  #withServed(record: SpoolRecord): QueueGroup[] | null {
    const served = this.#leaf.handover.isOfSite ? record.servedGroups : "";
    if (served === "") return this.#groups;
    const marks = served.split(" ").map((name) => queueGroup((SERVED_GROUP + name) as Latin1, []));
    return [...(this.#groups ?? []), ...marks];
  }

  readonly #isBehindLink = (sub: { readonly link: Link }): boolean => sub.link === this.link;
  readonly #subject = (): ReturnType<typeof subjectOf> => subjectOf(this.#message);

  #blocked(why: string): Verdict {
    this.obstacle = why;
    return "blocked";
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
