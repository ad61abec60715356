/**
 * HOT PATH (single-subject benchmarks). The fast path for a run: consecutive messages of one link
 * with the same control line, to one client, one server or one fan. The second message opens the
 * run. Each further message costs a copy of the previous outgoing line and a copy of its payload.
 * Counters are updated when the run closes.
 *
 * Any other operation, or the end of the chunk, closes the run first. The checks made when it
 * opened therefore hold for all its messages.
 */
import { MIN_SLICE_SIZE } from "../protocol/frame-builder.ts";
import { copyBytes } from "../bytes/put.ts";
import type { Fan, Match } from "../model/account/match.ts";
import type { RoutingHost } from "./host.ts";
import { isOpen, type Link, type Subscription } from "../model/link/link.ts";
import { Slab } from "../bytes/buffer-pool.ts";
import type { Batch, Outbox } from "../model/flow/outbox.ts";
import type { Message } from "../model/message.ts";
import { isExported } from "./forward/export-permissions.ts";
import { canRepeatToLeaf } from "./forward/to-leaf.ts";
import { hasReplyPrefix } from "../subject/gateway-reply.ts";
import { mappedSubject } from "./replies/gateway-answers.ts";
import { frameLengthOf, type SubjectCosts } from "../model/link/subject-costs.ts";

const DOLLAR = 36;
const UNDERSCORE = 95;
const UPPER_I = 73;
const NO_INPUT = new Uint8Array(0);
const NOBODY: readonly Subscription[] = [];

export class RepeatedPublish {
  isOpen = false;
  readonly #engine: RoutingHost;
  #source: Link | null = null;
  #subs: readonly Subscription[] = NOBODY;
  #outbox: Outbox | null = null;
  #batch: Batch | null = null;
  /** The position and length of the outgoing line to copy, and the length of a whole frame. */
  #slab = new Slab(new Uint8Array(0));
  #lineAt = 0;
  #lineLength = 0;
  #frameLength = 0;
  #size = 0;
  #count = 0;
  /** The subject in the input chunk, and the size of one message on a leaf link. */
  #input: Uint8Array = NO_INPUT;
  #subjectStart = 0;
  #subjectEnd = 0;
  #cost = 0;

  constructor(engine: RoutingHost) {
    this.#engine = engine;
  }

  /**
   * Opens a run if possible. `m` was just delivered and had the same line as the message before.
   */
  open(source: Link, m: Message): void {
    const match = source.account.known(m);
    const sole = match?.result.sole ?? null;
    if (match === null || sole === null || !this.#isEligible(source, m, match)) return;
    if (source.account.mappedReplies !== null && mayBeMapped(this.#engine, source, m, match))
      return;
    const { result } = match;
    const single = "batch" in sole ? null : sole;
    const fan = "batch" in sole ? sole : null;
    const peer = single?.link.kind.isServer === true ? single.link : null;
    if (peer !== null && !this.#mayForward(source, m, peer)) return;
    this.#subs = fan !== null ? fan.subs : peer !== null ? result.servers : result.singles;
    if (!this.#subs.every((sub) => takes(sub, source))) return;
    if (this.#engine.options.noStall && this.#subs.some((sub) => sub.link.full)) return;
    this.#lineLength = lineLengthFor(this.#subs[0] as Subscription, m);
    this.#size = m.size;
    this.#frameLength = this.#lineLength + m.size + 2;
    if (single !== null) this.#openSingle(single);
    else if (fan !== null) this.#openFan(fan);
    if (!this.isOpen) return;
    this.#source = source;
    this.#input = m.bytes;
    this.#subjectStart = m.subjectStart;
    this.#subjectEnd = m.subjectEnd;
    this.#cost = frameLengthOf(m);
  }

  /** Appends the next message of the run, whose payload and CRLF stand at `[payload, end)`. */
  append(m: Message, payload: number, end: number): void {
    const outbox = this.#outbox;
    this.#count++;
    if (outbox === null) {
      this.#appendToBatch(m, payload, end);
      return;
    }
    const slab = outbox.reserve(this.#frameLength);
    const from = outbox.position;
    const lineEnd = this.#lineAt + this.#lineLength;
    const at = copyBytes(slab, from, this.#slab, this.#lineAt, lineEnd);
    outbox.advance(copyBytes(slab, at, m, payload, end));
    if (slab !== this.#slab) this.#moved(slab, from);
  }

  /** Ends the run and adds its messages to the counters. */
  close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    const n = this.#count;
    const bytes = n * this.#size;
    const source = this.#source;
    this.#count = 0;
    if (n > 0 && source !== null) {
      source.inMsgs += n;
      source.inBytes += bytes;
      source.lastActivity = this.#engine.now;
      if (source.leaf !== null) this.#charge(source.leaf.costsIn, n);
      for (const sub of this.#subs) {
        sub.delivered += n;
        sub.link.outMsgs += n;
        sub.link.outBytes += bytes;
        if (sub.link.leaf !== null) this.#charge(sub.link.leaf.costsOut, n);
      }
    }
    this.#source = null;
    this.#subs = NOBODY;
    this.#input = NO_INPUT;
    this.#outbox = this.#batch = null;
  }

  #charge(costs: SubjectCosts, messages: number): void {
    const bytes = messages * this.#cost;
    costs.add(this.#input, this.#subjectStart, this.#subjectEnd, bytes, this.#engine.now);
  }

  /**
   * Whether the message and its sender need none of the per-message processing that a run skips.
   */
  #isEligible(source: Link, m: Message, match: Match): boolean {
    const first = m.bytes[m.subjectStart];
    const filter = source.publishFilter;
    return (
      m.restStart === m.subjectEnd + 1 &&
      m.headerEnd === 0 &&
      (m.replyEnd === 0 || isOrdinaryReply(m)) &&
      m.size < MIN_SLICE_SIZE &&
      first !== DOLLAR &&
      first !== UNDERSCORE &&
      !this.#engine.options.trace &&
      !source.verbose &&
      !source.pedantic &&
      source.account.mappings === null &&
      (source.leaf === null ||
        (source.leaf.receiveFilter === null && source.leaf.filter === null)) &&
      (source.route === null || source.route.importFilter === null) &&
      (filter === null || (match.lastFilter === filter.key && match.lastAllowed))
    );
  }

  #mayForward(source: Link, m: Message, peer: Link): boolean {
    // A message from another server is subject to the echo rules, and may need its origin added.
    if (source.kind.isServer) return false;
    return peer.leaf === null ? isExported(peer, m, "") : canRepeatToLeaf(this.#engine, m, peer);
  }

  #openSingle(sub: Subscription): void {
    const { out } = sub.link;
    if (out.tail !== null || out.position < this.#frameLength) return;
    this.#outbox = out;
    this.#slab = out.reserve(0);
    this.#lineAt = out.position - this.#frameLength;
    this.isOpen = true;
  }

  #openFan(fan: Fan): void {
    const { batch } = fan;
    if (batch.buffer === null || batch.length < this.#frameLength) return;
    if (!fan.subs.every((sub) => sub.link.out.tail === batch)) return;
    this.#batch = batch;
    this.#lineAt = batch.length - this.#frameLength;
    this.isOpen = true;
  }

  #appendToBatch(m: Message, payload: number, end: number): void {
    const batch = this.#batch as Batch;
    // A batch keeps its offsets when it grows.
    const slab = batch.reserve(this.#frameLength);
    const lineEnd = this.#lineAt + this.#lineLength;
    const at = copyBytes(slab, batch.length, slab, this.#lineAt, lineEnd);
    batch.length = copyBytes(slab, at, m, payload, end);
  }

  /** Called when the outbox starts a new slab, which is when its size limit must be checked. */
  #moved(slab: Slab, lineAt: number): void {
    this.#slab = slab;
    this.#lineAt = lineAt;
    const { link } = this.#subs[0] as Subscription;
    this.#engine.output.stalls.check(link);
    if (!isOpen(link)) this.close();
  }
}

/**
 * A message with a reserved reply may have been refused, and a JetStream ack subject as the reply
 * may change the subject that receivers see.
 */
function isOrdinaryReply({ bytes, replyStart }: Message): boolean {
  const first = bytes[replyStart];
  return first !== DOLLAR && (first !== UNDERSCORE || bytes[replyStart + 1] === UPPER_I);
}

/** The length of `MSG subject sid …`, `LMSG subject …` or `RMSG account subject …`. */
function lineLengthFor({ link, sidPart, account }: Subscription, m: Message): number {
  const rest = m.subjectEnd - m.subjectStart + m.payloadStart - m.restStart;
  if (link.leaf !== null) return 6 + rest;
  if (!link.kind.carriesManyAccounts) return 4 + rest + sidPart.length;
  return 6 + rest + (link.route?.isDedicated === true ? 0 : account.wireName.length + 1);
}

function takes(sub: Subscription, source: Link): boolean {
  const { link } = sub;
  return !sub.closed && sub.max === 0 && !link.checksDelivery && (link !== source || link.echo);
}

/** Whether a gateway prefix may be added to or removed from the subject or the reply. */
function mayBeMapped(engine: RoutingHost, source: Link, m: Message, { result }: Match): boolean {
  if (m.replyEnd !== 0 && result.servers.some(({ link }) => link.gateway !== null)) return true;
  if (hasReplyPrefix(m.bytes, m.replyStart, m.replyEnd)) return true;
  return mappedSubject(engine, source, source.account, m) !== null;
}
