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
import { countOut } from "../../core/routing/deliver/deliver-one.ts";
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
/** Shorter ranges are copied byte by byte. */
const SHORT_RANGE = 24;
const [BLANK, CR, LF, AT, UPPER_H] = [32, 13, 10, 64, 72];
/** `MSG ` as a little-endian word. */
const MSG_AND_BLANK = 0x2047534d;
const NOTHING: Uint8Array = new Uint8Array(0);

export class Sender {
  readonly #engine: Engine;
  readonly #probe = new Message();
  readonly #frame = new Message();
  readonly #scratch = new Slab(new Uint8Array(SCRATCH_SIZE));
  /** The last source of a long copy. Consecutive messages mostly come from one block. */
  #source = new Slab(NOTHING);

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
    const m = this.#layOut(out, null, false);
    m.hash = this.hash(m.bytes, 0, m.subjectEnd);
    const match = account.resolve(m);
    if (match.result.count > 0) this.#deliver(m, match);
    m.release();
  }

  /** Routes a message by `route`, while clients see the message's own subject. */
  deliver(account: Account, route: Route, out: Outbound): boolean {
    const match = this.resolve(account, route);
    const { result } = match;
    if (result.count === 0) return false;
    const [first] = result.singles;
    if (result.count === 1 && first !== undefined && this.#isPlainClient(first)) {
      this.#write(first, out);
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

  #isPlainClient({ link, closed, max }: Subscription): boolean {
    if (link.kind !== KIND_CLIENT || closed || max !== 0) return false;
    return link.headers && !link.checksDelivery && !this.#engine.options.trace;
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
    at = this.#copy(slab, at + 4, out.subject, out.subjectStart, out.subjectEnd);
    for (let i = 0; i < sidPart.length; i++) bytes[at++] = sidPart[i] as number;
    if (out.replyEnd > out.replyStart) {
      at = copyShort(bytes, at, out.reply, out.replyStart, out.replyEnd);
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
    m.frameEnd = this.#putPayload(slab, m.sizeEnd, out);
    return m;
  }

  /** Ends the control line, and writes headers, body and the final line end. */
  #putPayload(slab: Slab, from: number, out: Outbound): number {
    const { bytes } = slab;
    bytes[from] = CR;
    bytes[from + 1] = LF;
    let at = this.#copy(slab, from + 2, out.header, out.headerStart, out.headerEnd);
    if (out.body !== this.#source.bytes && out.bodyEnd - out.bodyStart > 2 * SHORT_RANGE) {
      this.#source = new Slab(out.body);
    }
    at = this.#copy(slab, at, out.body, out.bodyStart, out.bodyEnd);
    bytes[at] = CR;
    bytes[at + 1] = LF;
    return at + 2;
  }

  #copy(to: Slab, at: number, from: Uint8Array, start: number, end: number): number {
    if (from === this.#source.bytes) return copyBytes(to, at, this.#source, start, end);
    if (end - start <= 4 * SHORT_RANGE) return copyShort(to.bytes, at, from, start, end);
    to.bytes.set(from.subarray(start, end), at);
    return at + end - start;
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
