/**
 * HOT PATH (every JetStream benchmark). Routes JetStream's messages through the engine. A message
 * for a single client is written straight into that client's outbox; any other is first laid out
 * as a frame, as if a connection had sent it.
 */
import { Slab } from "../../core/bytes/buffer-pool.ts";
import {
  type Account,
  type Engine,
  isAckSubject,
  KIND_CLIENT,
  type Latin1,
  type Subscription,
} from "../../core/index.ts";
import type { Match, MatchResult } from "../../core/model/account/match.ts";
import { copyBytes } from "../../core/model/flow/outbox.ts";
import { Message } from "../../core/model/message.ts";
import { countOut, deliverToSub } from "../../core/routing/deliver/deliver-one.ts";
import { deliver } from "../../core/routing/deliver/deliver.ts";
import { deliverFromPeer } from "../../core/routing/rewrite/stored-subject.ts";
import { hashBytes } from "../../core/subject/hash.ts";
import type { Outbound } from "../../jetstream/index.ts";

/** A subject that messages are routed by, with the last answer of the account's match cache. */
export interface Route {
  readonly subject: Latin1;
  readonly bytes: Uint8Array;
  readonly hash: number;
  match: Match | null;
  matchedIn: object | null;
}

/** Blanks, line ends, the verb and the digits of two lengths. */
const LINE_ROOM = 40;
const SCRATCH_SIZE = 64 * 1024;
/** V8 keeps arrays up to this length in its heap, where a view costs more than a loop over bytes. */
const SMALL_ARRAY = 64;
const [BLANK, CR, LF, AT, UPPER_H] = [32, 13, 10, 64, 72];
/** `MSG ` as a little-endian word. */
const MSG_AND_BLANK = 0x2047534d;
const NOTHING: Uint8Array = new Uint8Array(0);

export class Sender {
  readonly #engine: Engine;
  readonly #probe = new Message();
  readonly #frame = new Message();
  readonly #scratch = new Slab(new Uint8Array(SCRATCH_SIZE));
  /** Views for copying by words. Consecutive messages mostly have their bodies in one block. */
  #bodySource = new Slab(NOTHING);
  /** The last source of a reply subject or a header block that was apart from its body. */
  #otherSource = new Slab(NOTHING);

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  hash(bytes: Uint8Array, start: number, end: number): number {
    return hashBytes(this.#engine.accounts.hashKey, bytes, start, end);
  }

  resolve(account: Account, route: Route): Match {
    const probe = this.#probe;
    probe.bytes = route.bytes;
    probe.subjectStart = 0;
    probe.subjectEnd = route.bytes.length;
    probe.match = route.match;
    probe.matchedIn = route.matchedIn;
    const known = account.known(probe);
    if (known !== null) return known;
    probe.hash = route.hash;
    probe.use(route.bytes);
    route.match = account.resolve(probe);
    route.matchedIn = probe.matchedIn;
    return route.match;
  }

  /** Routes a message by its own subject. */
  publish(account: Account, out: Outbound): void {
    const probe = this.#probe;
    probe.bytes = out.subject;
    probe.subjectStart = out.subjectStart;
    probe.subjectEnd = out.subjectEnd;
    const match = account.resolveReply(probe, this.#engine.accounts.hashKey);
    if (match.result.count === 0) return;
    const client = this.#soleClient(match.result);
    if (client !== null && !client.link.full) return this.#write(client, out);
    const m = this.#layOut(out, null, false);
    m.hash = this.hash(m.bytes, 0, m.subjectEnd);
    this.#deliver(m, match);
    m.release();
  }

  /** Gives a message to one subscription, without routing it. */
  deliverTo(sub: Subscription, out: Outbound): void {
    const m = this.#layOut(out, null, false);
    deliverToSub(this.#engine, null, m, sub, "");
    m.release();
  }

  /** Routes a message by `route`, while clients see the message's own subject. */
  deliver(account: Account, route: Route, out: Outbound): boolean {
    const match = this.resolve(account, route);
    const { result } = match;
    if (result.count === 0) return false;
    const client = this.#soleClient(result);
    if (client !== null) {
      this.#write(client, out);
      return true;
    }
    const isLocal = hasOnlyClients(result);
    const isStored = !isLocal && isAckSubject(out.reply, out.replyStart, out.replyEnd);
    const m = this.#layOut(out, isLocal ? null : route, isStored);
    m.hash = route.hash;
    if (isLocal) m.sentTo = route.subject;
    const isMixed = isStored && result.count > result.servers.length;
    const delivered = this.#deliver(m, match, isMixed);
    m.release();
    return delivered > 0;
  }

  /** `isMixed`: the reply carries a stored subject, and not all receivers are servers. */
  #deliver(m: Message, match: Match, isMixed = false): number {
    const engine = this.#engine;
    // Interest in the reply must reach a peer before the message does.
    engine.output.announcer.announceNow();
    return isMixed ? deliverFromPeer(engine, null, m, match) : deliver(engine, null, m, match);
  }

  /** The only receiver, if it is a client whose messages need no checks or changes. */
  #soleClient({ count, singles }: MatchResult): Subscription | null {
    if (count !== 1 || singles.length !== 1) return null;
    const sub = singles[0] as Subscription;
    const { link } = sub;
    if (link.kind !== KIND_CLIENT || sub.closed || sub.max !== 0) return null;
    return link.headers && !link.checksDelivery && !this.#engine.options.trace ? sub : null;
  }

  #write(sub: Subscription, out: Outbound): void {
    const { link, sidPart } = sub;
    const size = sizeOf(out);
    const line = out.subjectEnd - out.subjectStart + sidPart.length + out.replyEnd - out.replyStart;
    const slab = link.out.reserve(line + size + LINE_ROOM);
    const { bytes } = slab;
    let at = link.out.position;
    const headerLength = out.headerEnd - out.headerStart;
    if (headerLength > 0) bytes[at++] = UPPER_H;
    slab.view.setInt32(at, MSG_AND_BLANK, true);
    this.#viewBody(out);
    at =
      out.subject === this.#bodySource.bytes
        ? copyBytes(slab, at + 4, this.#bodySource, out.subjectStart, out.subjectEnd)
        : copyShort(bytes, at + 4, out.subject, out.subjectStart, out.subjectEnd);
    for (let i = 0; i < sidPart.length; i++) bytes[at++] = sidPart[i] as number;
    if (out.replyEnd > out.replyStart) {
      at = this.#copy(slab, at, out.reply, out.replyStart, out.replyEnd);
      bytes[at++] = BLANK;
    }
    if (headerLength > 0) {
      at = putNumber(bytes, at, headerLength);
      bytes[at++] = BLANK;
    }
    link.out.advance(this.#putPayload(slab, putNumber(bytes, at, size), out));
    sub.delivered++;
    countOut(this.#engine, link, size);
  }

  /**
   * Lays out `subject [reply ][header length ]size CRLF payload CRLF`. With a `route`, that is the
   * subject; `isStored` appends the message's own subject to the reply.
   */
  #layOut(out: Outbound, route: Route | null, isStored: boolean): Message {
    const m = this.#frame;
    const size = sizeOf(out);
    const subjects = out.subjectEnd - out.subjectStart + (route?.bytes.length ?? 0);
    const room = subjects + out.replyEnd - out.replyStart + size + LINE_ROOM;
    // Receivers keep slices of large payloads, so those get a buffer of their own.
    const isLarge = room > SCRATCH_SIZE;
    const slab = isLarge ? this.#engine.output.pool.fit(room) : this.#scratch;
    const { bytes } = slab;
    m.begin(isLarge);
    m.bytes = bytes;
    m.view = slab.view;
    m.slab = isLarge ? slab : null;
    m.matchedIn = m.sentTo = null;
    m.subjectStart = m.replyStart = m.replyEnd = m.headerStart = m.headerEnd = 0;
    let at =
      route === null
        ? copyShort(bytes, 0, out.subject, out.subjectStart, out.subjectEnd)
        : copyShort(bytes, 0, route.bytes, 0, route.bytes.length);
    m.subjectEnd = at;
    bytes[at++] = BLANK;
    m.restStart = at;
    if (out.replyEnd > out.replyStart) {
      m.replyStart = at;
      at = copyShort(bytes, at, out.reply, out.replyStart, out.replyEnd);
      if (isStored) {
        bytes[at++] = AT;
        at = copyShort(bytes, at, out.subject, out.subjectStart, out.subjectEnd);
      }
      m.replyEnd = at;
      bytes[at++] = BLANK;
    }
    m.headerLength = out.headerEnd - out.headerStart;
    if (m.headerLength > 0) {
      m.headerStart = at;
      m.headerEnd = at = putNumber(bytes, at, m.headerLength);
      bytes[at++] = BLANK;
    }
    m.size = size;
    m.sizeStart = at;
    m.sizeEnd = putNumber(bytes, at, size);
    m.payloadStart = m.sizeEnd + 2;
    this.#viewBody(out);
    m.frameEnd = this.#putPayload(slab, m.sizeEnd, out);
    return m;
  }

  /** Ends the control line, and writes headers, body and the final line end. */
  #putPayload(slab: Slab, from: number, out: Outbound): number {
    const { bytes } = slab;
    bytes[from] = CR;
    bytes[from + 1] = LF;
    let at = from + 2;
    if (out.headerEnd > out.headerStart) {
      at = this.#copy(slab, at, out.header, out.headerStart, out.headerEnd);
    }
    at = this.#copy(slab, at, out.body, out.bodyStart, out.bodyEnd);
    bytes[at] = CR;
    bytes[at + 1] = LF;
    return at + 2;
  }

  #viewBody({ body }: Outbound): void {
    if (body !== this.#bodySource.bytes && body.length > SMALL_ARRAY) {
      this.#bodySource = new Slab(body);
    }
  }

  #copy(to: Slab, at: number, from: Uint8Array, start: number, end: number): number {
    if (from === this.#bodySource.bytes) return copyBytes(to, at, this.#bodySource, start, end);
    if (from.length <= SMALL_ARRAY) return copyShort(to.bytes, at, from, start, end);
    if (from !== this.#otherSource.bytes) this.#otherSource = new Slab(from);
    return copyBytes(to, at, this.#otherSource, start, end);
  }
}

const sizeOf = (out: Outbound): number =>
  out.headerEnd - out.headerStart + out.bodyEnd - out.bodyStart;

function hasOnlyClients({ singles, servers, queues }: MatchResult): boolean {
  if (servers.length > 0) return false;
  for (const sub of singles) if (sub.link.kind !== KIND_CLIENT) return false;
  for (const group of queues) {
    for (const sub of group.subs) if (sub.link.kind !== KIND_CLIENT) return false;
  }
  return true;
}

function copyShort(
  to: Uint8Array,
  at: number,
  from: Uint8Array,
  start: number,
  end: number,
): number {
  for (let i = start; i < end; i++) to[at++] = from[i] as number;
  return at;
}

function putNumber(to: Uint8Array, at: number, value: number): number {
  let end = at + 1;
  for (let power = 10; value >= power; power *= 10) end++;
  for (let i = end - 1, rest = value; i >= at; i--) {
    const next = (rest / 10) | 0;
    to[i] = 48 + rest - next * 10;
    rest = next;
  }
  return end;
}
