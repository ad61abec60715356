/** Serves `$JS.API.DIRECT.GET`: stored messages sent back as plain messages with headers. */
import {
  appendHeader,
  finish,
  hasWildcard,
  latin1,
  type Latin1,
  latin1Bytes,
  statusHeader,
  utf8ToLatin1,
} from "../../core/index.ts";
import { decode } from "../api/codec.ts";
import { API_PREFIX } from "../constants.ts";
import { ApiError } from "../errors.ts";
import { headerOf, needsHigherLevel } from "../headers.ts";
import { type Closable, type Inbound, Outbound } from "../host.ts";
import { bodyTextOf } from "../messaging.ts";
import { MessageView } from "../store/index.ts";
import {
  filterOf,
  GET_REQUEST,
  type GetRequest,
  hasPosition,
  isContradictory,
  loadRequested,
  seqAtTime,
  startSeqOf,
} from "./get-request.ts";
import { OriginHeaders } from "./location-headers.ts";
import type { Stream } from "./stream.ts";

const QUEUE_GROUP = utf8ToLatin1("_sys_");
const MAX_MULTI_LAST_SUBJECTS = 1024;
/** Each filter with wildcards is compared with every subject of the stream. */
const MAX_MULTI_LAST_WILDCARDS = 1024;

const status = (text: string): Uint8Array => latin1Bytes(statusHeader(text));
const NOT_FOUND = status("404 Message Not Found");
const NO_RESULTS = status("404 No Results");
const EMPTY_REQUEST = status("408 Empty Request");
const MALFORMED_REQUEST = status("408 Malformed Request");
const BAD_REQUEST = status("408 Bad Request");
const REQUIRED_LEVEL = status("412 Required Api Level");
const TOO_MANY_RESULTS = status("413 Too Many Results");

export class DirectGet {
  readonly #stream: Stream;
  readonly #view = new MessageView({ isTransient: true });
  readonly #response = new Outbound();
  readonly #headers: OriginHeaders;
  /** By the stream name that they serve: the stream's own, or that of a mirror's origin. */
  readonly #subscriptions = new Map<string, readonly Closable[]>();
  #isMirrorCurrent = false;

  constructor(stream: Stream) {
    this.#stream = stream;
    this.#headers = new OriginHeaders(stream.name);
  }

  /** The mirror has caught up, so with `mirror_direct` it may answer for its origin. */
  enableMirrorDirect(): void {
    if (this.#isMirrorCurrent) return;
    this.#isMirrorCurrent = true;
    this.configure();
  }

  configure(): void {
    const { name, allow_direct, mirror, mirror_direct } = this.#stream.config;
    const names = allow_direct ? [name] : [];
    if (mirror !== undefined && mirror_direct && this.#isMirrorCurrent) names.push(mirror.name);
    this.#serve(names);
  }

  stop(): void {
    this.#serve([]);
  }

  #serve(names: readonly string[]): void {
    const { bus } = this.#stream;
    for (const [name, subscriptions] of this.#subscriptions) {
      if (names.includes(name)) continue;
      for (const subscription of subscriptions) subscription.close();
      this.#subscriptions.delete(name);
    }
    for (const name of names) {
      if (this.#subscriptions.has(name)) continue;
      const subject = utf8ToLatin1(`${API_PREFIX}DIRECT.GET.${name}`);
      const bySubject = (message: Inbound): void => this.#getLast(message, subject.length + 1);
      this.#subscriptions.set(name, [
        bus.subscribe(subject, (message) => this.#get(message), QUEUE_GROUP),
        bus.subscribe(`${subject}.>` as Latin1, bySubject, QUEUE_GROUP),
      ]);
    }
  }

  /** Addresses the response. False if the request gets none, or has been refused. */
  #accept(message: Inbound): boolean {
    if (message.replyStart === message.replyEnd) return false;
    this.#response.setSubject(message.bytes, message.replyStart, message.replyEnd);
    if (message.headerLength === 0 || !needsHigherLevel(headerOf(message))) return true;
    this.#sendStatus(REQUIRED_LEVEL);
    return false;
  }

  /** HOT PATH of a key-value get. The wanted subject follows the first `prefixLength` bytes. */
  #getLast(message: Inbound, prefixLength: number): void {
    if (!this.#accept(message)) return;
    let isBare = false;
    if (message.size > message.headerLength) {
      const request = parseRequest(message);
      if (request === null) return this.#sendStatus(MALFORMED_REQUEST);
      if (hasPosition(request) || hasBatchMembers(request)) return this.#sendStatus(BAD_REQUEST);
      isBare = request.no_hdr;
    }
    const { store } = this.#stream;
    const { bytes, subjectEnd } = message;
    const start = message.subjectStart + prefixLength;
    const handle = store.findSubject(bytes, start, subjectEnd);
    const seq =
      handle === 0
        ? this.#stream.lastSeqOf(latin1(bytes, start, subjectEnd))
        : store.subjectLastSeq(handle);
    this.#sendOne(store.load(seq, this.#view), isBare);
  }

  #get(message: Inbound): void {
    if (!this.#accept(message)) return;
    if (message.size === message.headerLength) return this.#sendStatus(EMPTY_REQUEST);
    const request = parseRequest(message);
    if (request === null) return this.#sendStatus(MALFORMED_REQUEST);
    const isMulti = request.multi_last.length > 0;
    if (!isMulti && !hasPosition(request)) return this.#sendStatus(EMPTY_REQUEST);
    if (
      isContradictory(request) ||
      (request.last_by_subj !== "" && (request.batch > 0 || isMulti)) ||
      (request.next_by_subj !== "" && isMulti) ||
      (request.up_to_seq > 0 && request.up_to_time !== undefined)
    ) {
      return this.#sendStatus(BAD_REQUEST);
    }
    if (isMulti) this.#sendMultiLast(request);
    else if (request.batch !== 0) this.#sendBatch(request);
    else this.#sendOne(loadRequested(this.#stream, request, this.#view), request.no_hdr);
  }

  #sendOne(isLoaded: boolean, isBare: boolean): void {
    if (!isLoaded) return this.#sendStatus(NOT_FOUND);
    if (isBare) this.#response.setHeader();
    else this.#headers.begin(this.#view).finish(this.#response);
    this.#sendLoaded();
  }

  #sendBatch(request: GetRequest): void {
    const { store } = this.#stream;
    const view = this.#view;
    const filter = filterOf(store, request);
    const start = startSeqOf(store, request);
    const matches = store.countFrom(filter, start);
    while (!matches.advance(store.lastSeq));
    let pending = matches.count;
    let room = this.#maxBytes(request);
    let last = 0;
    for (let count = 0; count < request.batch; count++) {
      if (!store.loadNext(filter, last === 0 ? start : last + 1, view)) {
        if (count === 0) return this.#sendStatus(NOT_FOUND);
        break;
      }
      if (request.no_hdr) this.#response.setHeader();
      else this.#setBatchHeaders(--pending, last);
      room -= this.#sendLoaded();
      last = view.seq;
      if (room <= 0) break;
    }
    this.#sendStatus(latin1Bytes(endOfBatch(pending, last)));
  }

  #sendMultiLast(request: GetRequest): void {
    const { store } = this.#stream;
    let upTo = request.up_to_seq === 0 ? store.lastSeq : request.up_to_seq;
    if (request.up_to_time !== undefined) {
      upTo = seqAtTime(store, request.up_to_time) - 1;
      if (upTo < store.firstSeq) return this.#sendStatus(NO_RESULTS);
    }
    const patterns = request.multi_last.map((subject) => utf8ToLatin1(subject));
    if (patterns.filter(hasWildcard).length > MAX_MULTI_LAST_WILDCARDS) {
      return this.#sendStatus(TOO_MANY_RESULTS);
    }
    const seqs = finish(
      store.lastPerSubject(store.filter(patterns), upTo, MAX_MULTI_LAST_SUBJECTS),
    );
    if (seqs.length === 0) return this.#sendStatus(NO_RESULTS);
    if (seqs.length > MAX_MULTI_LAST_SUBJECTS) return this.#sendStatus(TOO_MANY_RESULTS);
    const wanted = seqs.filter((seq) => seq >= request.seq);
    let pending = wanted.length;
    let room = this.#maxBytes(request);
    let last = 0;
    for (const seq of request.batch > 0 ? wanted.slice(0, request.batch) : wanted) {
      if (!store.load(seq, this.#view)) return this.#sendStatus(NOT_FOUND);
      this.#setBatchHeaders(--pending, last);
      room -= this.#sendLoaded();
      last = seq;
      if (room <= 0) break;
    }
    const shownUpTo = BigInt(upTo) < 2n ** 64n ? BigInt(upTo) : 2n ** 64n - 1n;
    const end = appendHeader(endOfBatch(pending, last), "Nats-UpTo-Sequence", String(shownUpTo));
    this.#sendStatus(latin1Bytes(end));
  }

  /** More than `max_pending` would only make the requester a slow consumer. */
  #maxBytes({ max_bytes }: GetRequest): number {
    const { maxPending } = this.#stream.js.options;
    return max_bytes === 0 ? maxPending : Math.min(max_bytes, maxPending);
  }

  #setBatchHeaders(pending: number, last: number): void {
    this.#headers
      .begin(this.#view)
      .add("Nats-Num-Pending", pending)
      .add("Nats-Last-Sequence", last)
      .finish(this.#response);
  }

  /** Returns the size that counts towards `max_bytes`. */
  #sendLoaded(): number {
    const view = this.#view;
    const { payloadStart, payloadEnd } = view;
    this.#stream.bus.publish(this.#response.setBody(view.payloadBytes, payloadStart, payloadEnd));
    const envelope = view.subjectEnd - view.subjectStart + view.headerEnd - view.headerStart;
    return envelope + payloadEnd - payloadStart;
  }

  #sendStatus(header: Uint8Array): void {
    this.#stream.bus.publish(this.#response.setHeader(header).setBody());
  }
}

function parseRequest(message: Inbound): GetRequest | null {
  try {
    return decode(bodyTextOf(message), GET_REQUEST);
  } catch (cause) {
    if (cause instanceof ApiError) return null;
    throw cause;
  }
}

function hasBatchMembers({ batch, multi_last, up_to_seq, up_to_time }: GetRequest): boolean {
  return batch !== 0 || multi_last.length > 0 || up_to_seq !== 0 || up_to_time !== undefined;
}

function endOfBatch(pending: number, last: number): string {
  return statusHeader(`204 EOB\r\nNats-Num-Pending: ${pending}\r\nNats-Last-Sequence: ${last}`);
}
