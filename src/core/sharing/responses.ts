/**
 * Routes the replies of imported services. Each request is delivered with a reply subject of the
 * exporting account, `_R_.<account's block>.<random>`. A message on that subject is forwarded to
 * the requester's original reply subject.
 *
 * An entry ends with its reply, with its import, when the requester unsubscribes, or at the
 * export's threshold.
 * Nothing is subscribed or announced before the first request.
 */
import { copyOf, latin1, type Latin1, latin1Bytes, utf8ToLatin1 } from "../bytes/ascii.ts";
import type { Millis } from "../contract/contract.ts";
import { each } from "../contract/task.ts";
import type { SharingHost } from "./host.ts";
import { type Identity, unstored } from "../model/link/identity.ts";
import type { SubjectFilter } from "../model/link/permissions.ts";
import { requesterOf, type Link, type Receiver, type Subscription } from "../model/link/link.ts";
import { deliverFromPeer } from "../routing/rewrite/stored-subject.ts";
import { IMPORTED_AS_ANSWER, type Message } from "../model/message.ts";
import type { MessageTrace } from "../model/message-trace.ts";
import { type Place, LinkedQueue } from "../contract/linked-queue.ts";
import type { OpenRequest } from "../model/requests/open-requests.ts";
import type { RequesterId, Claim } from "../model/requests/requesters.ts";
import { KEEP_REPLY } from "../routing/rewrite/rewrite.ts";
import { hashBytes } from "../subject/hash.ts";
import type { Account, PendingResponses } from "../model/account/account.ts";
import type { ServiceExportSpec } from "../model/account/exports.ts";
import { removeSubscription } from "../registry/subscriptions.ts";
import { accountHash } from "../subject/account-hash.ts";
import { permittedAs } from "../subject/gateway-reply.ts";
import { Awaited, NEXT_TURN } from "./awaited.ts";
import { AwaitedReports, sendsReports } from "./awaited-reports.ts";
import type { ImportGrant } from "./import-grant.ts";
import type { Measurement, ResponderReport } from "./latency.ts";
import { mappingsOf } from "./mappings.ts";
import { type ExpectedTraces, TraceCrossing } from "./trace-crossing.ts";
import {
  BLOCK,
  DIGITS,
  digits,
  isBehindGateway,
  keyAt,
  keyBaseOf,
  randomKey,
  subjectHolds,
} from "./reply-key.ts";
import { isAckSubject, isJetStreamAction } from "../subject/jetstream-subjects.ts";
import type { Timer } from "../contract/timer-queue.ts";

const MIN_SWEEP_INTERVAL = 50;
/** The most requests that expire in one timer call. */
const EXPIRE_AT_ONCE = 512;
/** The estimated size of a pending response without its reply subject, which is stored twice. */
const RESPONSE_BYTES = 600;
/** The estimated size of the record of one trace that came back through it. */
const TRACE_BYTES = 600;
/** `RESPONSE_BYTES` includes a request's subject of this length. */
const USUAL_SUBJECT = 128;
const NO_REQUEST = "" as Latin1;

export class Response implements OpenRequest {
  readonly owner: Responses;
  readonly key: number;
  /** The requester's account and its original reply subject. */
  readonly importer: Account;
  readonly bytes: Uint8Array;
  readonly hash: number;
  readonly offer: ServiceExportSpec;
  readonly from: RequesterId;
  lastActivity: Millis;
  readonly measurement: Measurement | null;
  /** The import that the request came through, and its subject before the exporter's mappings. */
  readonly grant: ImportGrant | null;
  readonly request: Latin1;
  /** Its position in the expiry queue, and its memory claim. Null once it is no longer pending. */
  place: Place<Response> | null = null;
  claim: Claim<Response> | null = null;
  /** Set if this entry waits for the traces of other servers instead of a reply. */
  traces: ExpectedTraces | null = null;
  /** The requester's rules for publishing, if it belongs to the importing account. */
  requesterFilter: SubjectFilter | null = null;

  constructor(
    owner: Responses,
    key: number,
    to: {
      readonly importer: Account;
      readonly bytes: Uint8Array;
      readonly hash: number;
      readonly from: RequesterId;
      readonly measurement: Measurement | null;
      readonly grant: ImportGrant | null;
      readonly request: Latin1;
    },
    offer: ServiceExportSpec,
    now: Millis,
  ) {
    this.owner = owner;
    this.key = key;
    this.importer = to.importer;
    this.bytes = to.bytes;
    this.hash = to.hash;
    this.from = to.from;
    this.offer = offer;
    this.lastActivity = now;
    this.measurement = to.measurement;
    this.grant = to.grant;
    this.request = to.request;
  }

  get isRevoked(): boolean {
    return this.grant?.allows(this.request) === false;
  }

  /** The estimated memory of the entry. */
  get weight(): number {
    const extra =
      (this.measurement?.weight ?? 0) + Math.max(0, this.request.length - USUAL_SUBJECT);
    return RESPONSE_BYTES + 2 * this.bytes.length + extra;
  }

  /** The reply subject that the responder sees. Built on demand to save memory. */
  get subject(): Uint8Array {
    return this.owner.subjectOf(this);
  }

  remove(): void {
    this.owner.remove(this);
  }

  evict(): void {
    this.owner.abandon(this);
  }
}

export class Responses implements Receiver, PendingResponses {
  readonly #timer: Timer;
  readonly #engine: SharingHost;
  readonly #account: Account;
  readonly #prefix: Uint8Array;
  readonly #measuredSuffix: string;
  readonly #subscription: Subscription;
  #reports: AwaitedReports | null = null;
  /** Added to this account's keys in the table that all accounts share. */
  readonly #keyBase: number;
  readonly #entries = new Map<number, Response>();
  /** One queue per threshold, each in order of last activity and therefore of expiry. */
  readonly #waiting = new Map<Millis, LinkedQueue<Response>>();

  constructor(engine: SharingHost, account: Account) {
    this.#engine = engine;
    this.#timer = engine.scheduler.timers.create("response", (now) => this.#expire(now));
    this.#account = account;
    const block = randomKey(engine);
    this.#keyBase = keyBaseOf(block);
    const prefix = `_R_.${digits(block)}.`;
    this.#prefix = latin1Bytes(prefix);
    const subject = utf8ToLatin1(`${prefix}>`);
    this.#measuredSuffix = `.${accountHash(engine.options.serverName)}.T`;
    this.#subscription = engine.internal.receive(account, subject, this);
  }

  /** Stops receiving replies. Pending requests expire as usual. */
  stop(): void {
    removeSubscription(this.#engine, this.#subscription);
    this.#account.responses = null;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Whether the subject is the reply subject of a pending request. */
  awaits(subject: string): boolean {
    const at = this.#prefix.length;
    if (subject.slice(0, at) !== latin1(this.#prefix, 0, at)) return false;
    const response = this.#entries.get(keyAt(latin1Bytes(subject), at, subject.length));
    if (response === undefined || response.isRevoked) return false;
    const bytes = response.subject;
    return latin1(bytes, 0, bytes.length) === subject;
  }

  isForged(m: Message): boolean {
    // A gateway strips its prefix from genuine replies, so a prefixed one is forged.
    if (!subjectHolds(m, 0, this.#prefix)) return isBehindGateway(m, this.#prefix);
    if (this.#answeredBy(m) !== undefined) return false;
    const at = m.subjectStart + this.#prefix.length;
    const key = keyAt(m.bytes, at, m.subjectEnd);
    if (key < 0) return true;
    const suffix = latin1(m.bytes, at + BLOCK, m.subjectEnd);
    const isOurs = suffix === "" || suffix === this.#measuredSuffix;
    // Refuse a reply with `@`: nats-server 2.9 would deliver it under the subject that follows.
    if (!isOurs || (m.replyEnd !== 0 && latin1(m.bytes, m.replyStart, m.replyEnd).includes("@")))
      return true;
    const { router, options, limits } = this.#engine;
    const late = router.endedKeys.take(this.#keyBase + key, options.bounds);
    if (late !== "taken" && late !== "forged") limits.report(late, this.#account.name);
    return late !== "taken";
  }

  /** The pending response for a message that has this account's prefix. */
  #answeredBy(m: Message): Response | undefined {
    const at = m.subjectStart + this.#prefix.length;
    const response = this.#entries.get(keyAt(m.bytes, at, m.subjectEnd));
    if (response === undefined) return undefined;
    const suffix = this.#suffixOf(response);
    if (m.subjectEnd !== at + BLOCK + suffix.length) return undefined;
    return suffix === "" || latin1(m.bytes, at + BLOCK, m.subjectEnd) === suffix
      ? response
      : undefined;
  }

  pending(): IterableIterator<Response> {
    return this.#entries.values();
  }

  /** Registers a pending response to `m`, to be forwarded to `importer`. */
  open(
    importer: Account,
    m: Message,
    offer: ServiceExportSpec,
    measurement: Measurement | null = null,
    grant: ImportGrant | null = null,
    request = NO_REQUEST,
  ): Response {
    const bytes = copyOf(m.bytes, m.replyStart, m.replyEnd);
    return this.openTo(importer, bytes, offer, measurement, grant, request);
  }

  /** Like `open`, with an explicit reply subject. */
  openTo(
    importer: Account,
    bytes: Uint8Array,
    offer: ServiceExportSpec,
    measurement: Measurement | null = null,
    grant: ImportGrant | null = null,
    request = NO_REQUEST,
  ): Response {
    const engine = this.#engine;
    let key = randomKey(engine);
    while (this.#entries.has(key)) key = randomKey(engine);
    const hash = hashBytes(engine.accounts.hashKey, bytes, 0, bytes.length);
    const from = requesterOf(engine.scheduler.current);
    const to = { importer, bytes, hash, from, measurement, grant, request };
    const response = new Response(this, key, to, offer, engine.now);
    this.#entries.set(key, response);
    this.#wait(response);
    awaitedOf(importer).add(latin1(bytes, 0, bytes.length), response);
    const due = engine.now + offer.threshold;
    if (this.#timer.at === 0 || due < this.#timer.at) this.#timer.set(due);
    return response;
  }

  /** Removes a pending response, and the requests that were made on its behalf. */
  remove(response: Response): void {
    const behalf = this.#drop(response);
    if (behalf.length === 0) return;
    // Iterate instead of recursing, because peers control the length of such chains.
    const end = (one: Response): void => {
      // It was answered or expired in the meantime.
      if (one.place === null) return;
      one.measurement?.abandoned(this.#engine);
      for (const next of one.owner.#drop(one)) behalf.push(next);
    };
    this.#engine.scheduler.jobs.add(this.#account, each(behalf, end));
  }

  /** Removes one response. Returns the requests made on its behalf, which are still pending. */
  #drop(response: Response): Response[] {
    if (!this.#entries.delete(response.key)) return [];
    this.#engine.router.endedKeys.add(this.#keyBase + response.key, this.#engine.options.bounds);
    this.#stopWaiting(response);
    const asked = latin1(response.bytes, 0, response.bytes.length);
    awaitedOf(response.importer).remove(asked, response);
    const awaited = awaitedOf(this.#account);
    if (awaited.size === 0) return [];
    const { subject } = response;
    return awaited.on(latin1(subject, 0, subject.length));
  }

  /** Removes a response whose requester no longer listens. */
  abandon(response: Response): void {
    if (response.place === null) return;
    response.measurement?.abandoned(this.#engine);
    this.remove(response);
  }

  /**
   * Receives a responder's reply. Always returns 1, so a reply that is itself a request gets no
   * 503.
   */
  receive(source: Link | null, m: Message, _queue: Latin1): number {
    this.#pass(source, m);
    return 1;
  }

  /** Forwards a reply to the requester. */
  #pass(source: Link | null, m: Message): void {
    const engine = this.#engine;
    const response = this.#answeredBy(m);
    // A late or duplicate reply.
    if (response === undefined) return;
    const { importer, offer, grant, request } = response;
    if (response.isRevoked) return this.abandon(response);
    if (engine.router.rewriter.cameThrough(offer)) return;
    const { trace } = m;
    const crossing = trace === null ? null : this.#cross(trace, m, response);
    if (crossing?.ends === true) {
      crossing.leave();
      this.remove(response);
      return;
    }
    const ends =
      response.traces === null
        ? offer.responseType === "singleton" || m.size === 0
        : response.traces.came(m);
    if (!ends) this.#wait(response);
    if (response.traces !== null && !ends) awaitedOf(importer).grew(response, TRACE_BYTES);
    let reply: Uint8Array | null = null;
    if (m.replyEnd !== 0) {
      // The reply is itself a request, so open a response in the opposite direction.
      reply = isAck(m)
        ? KEEP_REPLY
        : responsesOf(engine, importer).open(this.#account, m, offer, null, grant, request).subject;
    }
    // Remove it first: the delivery may unsubscribe the requester, which would count as abandoning.
    if (ends) this.remove(response);
    const header = crossing === null ? null : crossing.header(m, null);
    const { bytes, hash } = response;
    const asked = { bytes, subjectStart: 0, subjectEnd: bytes.length, hash };
    // The requester's mappings apply to replies, as to all messages that enter its account.
    const mapped = mappingsOf(importer)?.choose(asked) ?? null;
    // The requester chose the reply subject, so it must not be mapped to the JetStream API.
    const isRequest = mapped !== null && isJetStreamAction(mapped.text);
    const inner = isRequest
      ? null
      : engine.router.rewriter.enter(m, mapped ?? response, reply, header, offer);
    if (inner === null) {
      crossing?.leave();
      return;
    }
    inner.queues = null;
    inner.imported = IMPORTED_AS_ANSWER;
    if (source === null) inner.identity = answererOf(m.identity, response);
    if (crossing !== null) inner.trace = crossing.onward;
    const match = importer.resolve(inner);
    engine.output.announcer.announceNow();
    if (response.measurement !== null) this.#measure(response, response.measurement, source, m);
    deliverFromPeer(engine, source, inner, match);
    engine.router.rewriter.leave();
    crossing?.leave();
  }

  #measure(response: Response, measurement: Measurement, source: Link | null, m: Message): void {
    const engine = this.#engine;
    if (!measurement.answered(engine, source)) return;
    // In a chain of imports, the other server has seen only the last reply subject.
    const isDirect = source !== null && m.imported !== IMPORTED_AS_ANSWER;
    if (measurement.report === null && isDirect && sendsReports(engine, source))
      (this.#reports ??= new AwaitedReports(engine)).add(response, measurement, source);
    else measurement.complete(engine);
  }

  /** Takes another server's latency report for a reply subject. It can overtake the answer. */
  reported(reply: string, report: ResponderReport): void {
    const subject = latin1Bytes(permittedAs(utf8ToLatin1(reply)));
    const key = keyAt(subject, this.#prefix.length, subject.length);
    if (this.#reports?.complete(key, report) === true) return;
    const response = this.#entries.get(key);
    if (response?.measurement?.report !== null) return;
    response.measurement.report = report;
    awaitedOf(response.importer).grew(response, report.responder.length);
  }

  /** Records the crossing of a traced reply, which continues untraced. */
  #cross(trace: MessageTrace, m: Message, { importer, bytes }: Response): TraceCrossing {
    const subject = latin1(bytes, 0, bytes.length);
    return new TraceCrossing(trace, m, { to: importer, subject, openWayBack: null });
  }

  /** Restarts the response's timeout by moving it to the end of its queue. */
  #wait(response: Response): void {
    this.#stopWaiting(response);
    const { threshold } = response.offer;
    let queue = this.#waiting.get(threshold);
    if (queue === undefined) this.#waiting.set(threshold, (queue = new LinkedQueue()));
    response.lastActivity = this.#engine.now;
    response.place = queue.add(response);
  }

  #stopWaiting(response: Response): void {
    const { place, offer } = response;
    if (place !== null) this.#waiting.get(offer.threshold)?.remove(place);
    response.place = null;
  }

  /** Expires a limited number of requests, and sets the timer for the rest. */
  #expire(now: Millis): void {
    let left = EXPIRE_AT_ONCE;
    let next = Infinity;
    for (const [threshold, queue] of this.#waiting) {
      let { oldest } = queue;
      while (oldest !== undefined && left > 0 && oldest.lastActivity + threshold <= now) {
        oldest.measurement?.expired(this.#engine);
        this.remove(oldest);
        left--;
        ({ oldest } = queue);
      }
      if (oldest === undefined) this.#waiting.delete(threshold);
      else next = Math.min(next, oldest.lastActivity + threshold);
    }
    if (next === Infinity) return;
    const soonest = now + (left > 0 ? MIN_SWEEP_INTERVAL : NEXT_TURN);
    this.#timer.set(Math.max(next, soonest));
  }

  #suffixOf({ measurement }: Response): string {
    return measurement === null ? "" : this.#measuredSuffix;
  }

  subjectOf(response: Response): Uint8Array {
    const { key } = response;
    const prefix = this.#prefix;
    const suffix = this.#suffixOf(response);
    const bytes = new Uint8Array(prefix.length + BLOCK + suffix.length);
    bytes.set(prefix);
    let rest = key;
    for (let i = prefix.length + BLOCK - 1; i >= prefix.length; i--) {
      const next = Math.floor(rest / 62);
      bytes[i] = DIGITS.charCodeAt(rest - next * 62);
      rest = next;
    }
    for (let i = 0; i < suffix.length; i++) {
      bytes[prefix.length + BLOCK + i] = suffix.charCodeAt(i);
    }
    return bytes;
  }
}

/** The server's own answer has no permissions, so those of the requester decide whether it is stored. */
function answererOf(answerer: Identity | null, response: Response): Identity | null {
  const { requesterFilter, bytes, importer } = response;
  if (answerer !== null && !("feature" in answerer)) return answerer;
  const isForeign = requesterFilter?.allows(latin1(bytes, 0, bytes.length)) === false;
  return isForeign ? unstored(importer, answerer?.feature ?? "") : answerer;
}

export function responsesOf(engine: SharingHost, account: Account): Responses {
  const { responses } = account;
  if (responses instanceof Responses) return responses;
  return (account.responses = new Responses(engine, account));
}

/** Whether the reply is a `$JS.ACK.` subject, which crosses accounts unchanged. */
export function isAck(m: Message): boolean {
  return isAckSubject(m.bytes, m.replyStart, m.replyEnd);
}

export function awaitedOf(account: Account): Awaited<Response> {
  if (!(account.awaited instanceof Awaited)) account.awaited = new Awaited<Response>(account);
  return account.awaited as Awaited<Response>;
}
