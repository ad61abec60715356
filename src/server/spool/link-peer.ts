/** HOT PATH (bench rows with a spool). One leaf link, as the sender of a spool sees it. */
import {
  type BaseEngine,
  goQuote,
  hashBytes,
  type LeafState,
  type Link,
} from "../../core/index.ts";
import type { Match, QueueGroup } from "../../core/model/account/match.ts";
import type { PacedOutput } from "../../core/model/flow/paced-output.ts";
import type { SubjectFilter } from "../../core/model/link/permissions.ts";
import { Message, subjectOf } from "../../core/model/message.ts";
import { forwardIfLineFits } from "../../core/routing/forward/forward.ts";
import { pendingLimit, waitingFor } from "../../core/runtime/output/leaf-backpressure.ts";
import type { Peer, SpoolRecord, Verdict } from "../../spool/index.ts";
import { ByteWriter } from "../../storage/index.ts";
import { StreamProbes } from "./stream-probes.ts";
import type { SubjectPolicy } from "./wanted.ts";

/** The most that waits behind a full window, and so in front of live traffic. */
const MAX_WAITING_BYTES = 32 * 1024;
const MAX_BATCH_BYTES = 1024 * 1024;

/** What the closing of earlier links has revealed about the peer. A reload resets it. */
interface LearnedLimits {
  /** A `max_payload` that the peer did not announce, but closed a link for. */
  readonly maxPayload: number;
  /** A trace event may have exceeded this server's `max_payload`. */
  readonly hasLargeTraces: boolean;
}

export const NO_LIMITS: LearnedLimits = { maxPayload: Infinity, hasLargeTraces: false };

export class LinkPeer implements Peer {
  readonly link: Link;
  isSending = false;
  /** The size of the largest message sent. */
  largest = 0;
  /** Only for a nats-server hub that may have streams. Frond stores before it reads on. */
  readonly probes: StreamProbes | null;
  readonly hasLargeTraces: boolean;
  readonly #engine: BaseEngine;
  readonly #leaf: LeafState;
  readonly #output: PacedOutput;
  readonly #label: string;
  readonly #policy: SubjectPolicy;
  readonly #maxPayload: number;
  readonly #message = new Message();
  readonly #lastSubject = new ByteWriter();
  readonly #logged = new Set<string>();
  #match: Match | null = null;
  #groups: QueueGroup[] | null = null;
  #sendFilter: SubjectFilter | null;

  constructor(
    engine: BaseEngine,
    link: Link,
    label: string,
    learned: LearnedLimits,
    random: () => number,
    policy: SubjectPolicy,
  ) {
    this.link = link;
    this.#engine = engine;
    this.#leaf = link.leaf as LeafState;
    this.#output = link.paced as PacedOutput;
    this.#label = label;
    this.#policy = policy;
    this.#maxPayload = learned.maxPayload;
    this.hasLargeTraces = learned.hasLargeTraces;
    this.#sendFilter = this.#leaf.sendFilter;
    this.#message.owned = true;
    const mayHaveStreams = this.#leaf.peerHasJetStream || this.#leaf.remoteCluster !== "";
    const isProbed = mayHaveStreams && !this.#output.window.trusted;
    this.probes = isProbed ? new StreamProbes(engine, this, label, random) : null;
  }

  get maxPayload(): number {
    return Math.min(this.#leaf.peerMaxPayload || this.#engine.options.maxPayload, this.#maxPayload);
  }

  get safeRate(): number {
    return this.probes?.safeRate ?? 0;
  }

  get position(): number {
    return this.#output.handedOver + this.link.out.bytes;
  }

  get asked(): number {
    return this.answered + this.#output.window.unanswered;
  }

  get answered(): number {
    return this.#output.window.answered;
  }

  get confirmed(): number {
    return this.#output.window.confirmed;
  }

  /**
   * The sender may run while a mapped or imported message is being delivered. At `import_depth`,
   * the link could not rewrite a message for its filter, and would drop it.
   */
  get isReady(): boolean {
    if (this.probes?.isWaiting === true) return false;
    return this.link.state === "active" && !this.#engine.router.rewriter.isFull;
  }

  /** Whether the link's permissions have changed since the last call. */
  hasNewRules(): boolean {
    const before = this.#sendFilter;
    this.#sendFilter = this.#leaf.sendFilter;
    return before !== this.#sendFilter;
  }

  room(): number {
    const { link } = this;
    if (!this.isReady) return 0;
    const { bytes, inFlight } = this.#output.window;
    // A little more than the window takes makes it grow.
    const extra = Math.min(bytes / 4, MAX_WAITING_BYTES, pendingLimit(this.#engine, link) / 2);
    const room = Math.ceil(Math.max(0, bytes - inFlight) + extra);
    return Math.min(room, MAX_BATCH_BYTES) - waitingFor(link);
  }

  judge(record: SpoolRecord): Verdict {
    const { link } = this;
    const { sendFilter, quietSend } = this.#leaf;
    const m = this.#point(record);
    const { account } = link;
    const match = sendFilter === null ? account.resolve(m) : account.resolveForFilters(m);
    const isPermitted =
      (sendFilter === null || match.allows(sendFilter, this.#subject)) &&
      (quietSend === null || !record.isReserved || quietSend.allows(record.subject));
    if (!isPermitted) return this.#blocked("the link's permissions do not allow it");
    const limit = this.maxPayload;
    if (link.headers && record.size > limit && record.addedBytes > 0) {
      this.#point(record.withoutId());
      if (m.size <= limit) this.#log("warn", "sends", "without Nats-Msg-Id, to fit max_payload");
    }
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

  send(record: SpoolRecord): void {
    const m = this.#message;
    if (m.size > this.largest) this.largest = m.size;
    // Interest in a reply subject must reach the peer before the request does.
    if (m.replyEnd !== 0) this.#engine.output.announcer.announceNow();
    this.isSending = true;
    try {
      forwardIfLineFits(this.#engine, null, m, this.#match as Match, this.link, this.#groups);
    } finally {
      this.isSending = false;
    }
    this.probes?.sent(record);
  }

  askToConfirm(): void {
    const { link } = this;
    if (this.#output.window.unanswered > 0 || link.state !== "active") return;
    this.#output.pingWanted = true;
    if (!link.dirty) this.#engine.output.markDirty(link);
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

  #blocked(why: string): Verdict {
    this.#log("error", "keeps", `but cannot send it: ${why}`);
    return "blocked";
  }

  /** Each kind of problem is logged once per link. */
  #log(level: "warn" | "error", verb: string, problem: string): void {
    if (this.#logged.has(problem)) return;
    this.#logged.add(problem);
    const label = this.#label.replace(/^t/, "T");
    const text = `${label} ${verb} a message on ${goQuote(this.#subject())} ${problem}`;
    this.#engine.world.log(level, this.link.label, text);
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
