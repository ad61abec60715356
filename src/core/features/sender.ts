/**
 * HOT PATH (every JetStream benchmark). Publishes a feature's own `Outbound` messages. A message
 * for a single client is written straight into that client's outbox; any other is first laid out
 * as a frame, as if a connection had sent it.
 */
import { copyBytes, putBytes, putLineEnd, putNumber } from "../bytes/put.ts";
import type { Account } from "../model/account/account.ts";
import { isAckSubject } from "../subject/jetstream-subjects.ts";
import { KIND_CLIENT } from "../model/link/kinds.ts";
import type { Latin1 } from "../bytes/ascii.ts";
import type { Subscription } from "../model/link/link.ts";
import type { FeatureIdentity } from "../model/link/identity.ts";
import type { SharingHost } from "../sharing/host.ts";
import type { FeaturePort } from "./port.ts";
import type { Outbound } from "./outbound.ts";
import { Slab } from "../bytes/buffer-pool.ts";
import type { Match, MatchResult } from "../model/account/match.ts";
import { Message } from "../model/message.ts";
import {
  countOut,
  deliverToSub,
  LINE_ROOM,
  MSG_AND_BLANK,
  UPPER_H,
} from "../routing/deliver/deliver-one.ts";
import { hashBytes } from "../subject/hash.ts";

/** A subject that messages are routed by, with the last answer of the account's match cache. */
export interface Route {
  readonly subject: Latin1;
  readonly bytes: Uint8Array;
  readonly hash: number;
  match: Match | null;
  matchedIn: object | null;
}

/** V8 keeps arrays up to this length in its heap, where a view costs more than a loop over bytes. */
const SMALL_ARRAY = 64;
const [BLANK, AT] = [32, 64];
const NOTHING: Uint8Array = new Uint8Array(0);

export class Sender {
  readonly #engine: SharingHost;
  readonly #port: FeaturePort;
  readonly #probe = new Message();
  /** Views for copying by words. Consecutive messages mostly have their bodies in one block. */
  #bodySource = new Slab(NOTHING);
  /** The last source of a reply subject or a header block that was apart from its body. */
  #otherSource = new Slab(NOTHING);

  constructor(engine: SharingHost, port: FeaturePort) {
    this.#port = port;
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
  publish(origin: FeatureIdentity, out: Outbound): void {
    const probe = this.#probe;
    probe.bytes = out.subject;
    probe.subjectStart = out.subjectStart;
    probe.subjectEnd = out.subjectEnd;
    const match = origin.account.resolveReply(probe, this.#engine.accounts.hashKey);
    if (match.result.count === 0) return;
    const client = this.#soleClient(match.result);
    if (client !== null && !client.link.full) return this.#write(client, out);
    const hash = this.hash(out.subject, out.subjectStart, out.subjectEnd);
    this.#port.publishPermitted(origin, this.#layOut(out, hash, null, false), match);
  }

  /** Gives a message to one client's subscription, without routing it. */
  deliverTo(sub: Subscription, out: Outbound): void {
    const m = this.#layOut(out, 0, null, false);
    deliverToSub(this.#engine, null, m, sub, "");
    this.#port.requestFlush();
    m.release();
  }

  /** Routes a message by `route`, while clients see the message's own subject. */
  deliver(origin: FeatureIdentity, route: Route, out: Outbound): boolean {
    const match = this.resolve(origin.account, route);
    const { result } = match;
    if (result.count === 0) return false;
    const client = this.#soleClient(result);
    if (client !== null) {
      this.#write(client, out);
      return true;
    }
    const isLocal = hasOnlyClients(result);
    const isStored = !isLocal && isAckSubject(out.reply, out.replyStart, out.replyEnd);
    const m = this.#layOut(out, route.hash, isLocal ? null : route, isStored);
    if (isLocal) m.sentTo = route.subject;
    const isMixed = isStored && result.count > result.servers.length;
    m.isExpendable = out.isExpendable;
    const delivered = this.#port.publishPermitted(origin, m, match, isMixed);
    m.isExpendable = false;
    return delivered > 0;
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
        : putBytes(bytes, at + 4, out.subject, out.subjectStart, out.subjectEnd);
    for (let i = 0; i < sidPart.length; i++) bytes[at++] = sidPart[i] as number;
    if (out.replyEnd > out.replyStart) {
      at = this.#copy(slab, at, out.reply, out.replyStart, out.replyEnd);
      bytes[at++] = BLANK;
    }
    if (headerLength > 0) {
      at = putNumber(bytes, at, headerLength);
      bytes[at++] = BLANK;
    }
    at = putLineEnd(bytes, putNumber(bytes, at, size));
    link.out.advance(putLineEnd(bytes, this.#putPayload(slab, at, out)));
    sub.delivered++;
    countOut(this.#engine, link, size);
    this.#port.requestFlush();
  }

  /** A `route` replaces the subject. `isStored` appends the message's own subject to the reply. */
  #layOut(out: Outbound, hash: number, route: Route | null, isStored: boolean): Message {
    const { builder } = this.#port;
    const { subject, subjectStart, subjectEnd } = out;
    const subjects = subjectEnd - subjectStart + (route?.bytes.length ?? 0);
    const names = subjects + 1 + out.replyEnd - out.replyStart;
    const slab = builder.begin(names, out.headerEnd - out.headerStart, sizeOf(out));
    const { bytes } = slab;
    builder.frame.sentTo = null;
    this.#viewBody(out);
    let at =
      route === null
        ? putBytes(bytes, 0, subject, subjectStart, subjectEnd)
        : putBytes(bytes, 0, route.bytes);
    at = this.#copy(slab, builder.endSubject(at, hash), out.reply, out.replyStart, out.replyEnd);
    if (isStored) {
      bytes[at] = AT;
      at = putBytes(bytes, at + 1, subject, subjectStart, subjectEnd);
    }
    return builder.end(this.#putPayload(slab, builder.endLine(at), out));
  }

  #putPayload(slab: Slab, at: number, out: Outbound): number {
    if (out.headerEnd > out.headerStart)
      at = this.#copy(slab, at, out.header, out.headerStart, out.headerEnd);
    return this.#copy(slab, at, out.body, out.bodyStart, out.bodyEnd);
  }

  /** Without a body, the header takes its view. It would otherwise take turns with the reply subject in the other one. */
  #viewBody(out: Outbound): void {
    const source = out.bodyEnd > out.bodyStart ? out.body : out.header;
    if (source !== this.#bodySource.bytes && source.length > SMALL_ARRAY)
      this.#bodySource = new Slab(source);
  }

  #copy(to: Slab, at: number, from: Uint8Array, start: number, end: number): number {
    if (from === this.#bodySource.bytes) return copyBytes(to, at, this.#bodySource, start, end);
    if (from.length <= SMALL_ARRAY) return putBytes(to.bytes, at, from, start, end);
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
