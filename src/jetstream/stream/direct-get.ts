/** Serves `$JS.API.DIRECT.GET`: stored messages sent back as plain messages with headers. */
import {
  appendHeader,
  copyOf,
  effort,
  hasWildcard,
  latin1,
  type Latin1,
  latin1Bytes,
  statusHeader,
  utf8ToLatin1,
} from "../../core/index.ts";
import { decode } from "../base/codec.ts";
import { API_PREFIX } from "../base/constants.ts";
import { ApiError } from "../base/errors.ts";
import { headerOf, needsHigherLevel } from "../base/headers.ts";
import { type Closable, type Inbound, Outbound } from "../base/host.ts";
import { jsonSizeFault } from "../base/json-size.ts";
import { bodyTextOf, waitingSize } from "../base/messaging.ts";
import type { Work } from "../base/worker.ts";
import {
  findByTime,
  finishBlocking,
  loadAtOnce,
  loadMessage,
  loadNearest,
  MessageView,
} from "../store/index.ts";
import type { CommitGate } from "./commit-gate.ts";
import type { StreamContext } from "./context.ts";
import {
  filterOf,
  GET_REQUEST,
  type GetRequest,
  hasPosition,
  isContradictory,
  loadRequested,
  startSeqOf,
} from "./get-request.ts";
import { HeldMessages } from "./held-messages.ts";
import { OriginHeaders } from "./location-headers.ts";

const QUEUE_GROUP = utf8ToLatin1("_sys_");
const MAX_MULTI_LAST_SUBJECTS = 1024;
/** Bytes that go to a requester between two checks for congestion. */
const BYTES_PER_CHECK = 32 * 1024;
const MULTI_LAST_BYTES_PER_CHECK = 4 * 1024 * 1024;
/** About the size of the headers that a response adds. */
const ENVELOPE_BYTES = 128;
/** The memory of a compiled filter, as a multiple of its text. */
const REQUEST_EXPANSION = 16;

const status = (text: string): Uint8Array => latin1Bytes(statusHeader(text));
const NOT_FOUND = status("404 Message Not Found");
const NO_RESULTS = status("404 No Results");
const EMPTY_REQUEST = status("408 Empty Request");
const MALFORMED_REQUEST = status("408 Malformed Request");
const BAD_REQUEST = status("408 Bad Request");
const REQUIRED_LEVEL = status("412 Required Api Level");
const TOO_MANY_RESULTS = status("413 Too Many Results");
const TOO_MANY_VALUES = status("413 Request Exceeds bounds.request_values");
const OUT_OF_MEMORY = status("429 Too Many Requests For max_feature_memory");

/** The receiver of a response that may take several turns. */
interface Requester {
  readonly reply: Uint8Array;
  uncheckedBytes: number;
}

/** The messages that answer `multi_last`. `total` also counts those beyond its `batch`. */
interface Selection {
  readonly seqs: readonly number[];
  readonly total: number;
  readonly upTo: number;
}

export class DirectGet {
  readonly #stream: StreamContext;
  readonly #gate: CommitGate;
  readonly #view = new MessageView({ isTransient: true });
  readonly #response = new Outbound();
  readonly #headers: OriginHeaders;
  /** By the stream name that they serve: the stream's own, or that of a mirror's origin. */
  readonly #subscriptions = new Map<string, readonly Closable[]>();
  #isMirrorCurrent = false;
  #isDiverged = false;

  constructor(stream: StreamContext, gate: CommitGate) {
    this.#stream = stream;
    this.#gate = gate;
    this.#headers = new OriginHeaders(stream.name);
  }

  /** The mirror has caught up, so with `mirror_direct` it may answer for its origin. */
  enableMirrorDirect(): void {
    if (this.#isMirrorCurrent) return;
    this.#isMirrorCurrent = true;
    this.configure();
  }

  setDiverged(isDiverged: boolean): void {
    this.#isDiverged = isDiverged;
    if (isDiverged) this.#isMirrorCurrent = false;
    if (this.#subscriptions.size > 0 || !isDiverged) this.configure();
  }

  configure(): void {
    const { name, allow_direct, mirror, mirror_direct } = this.#stream.config;
    const names = allow_direct ? [name] : [];
    if (mirror !== undefined && mirror_direct && this.#isMirrorCurrent) names.push(mirror.name);
    // A mirror in another domain often has its origin's name.
    this.#serve(names.filter((one) => !this.#isDiverged || one !== mirror?.name));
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
      const request = this.#parse(message);
      if (request === null) return;
      if (hasPosition(request) || hasBatchMembers(request)) return this.#sendStatus(BAD_REQUEST);
      isBare = request.no_hdr;
    }
    const { store } = this.#stream;
    const { bytes, subjectEnd } = message;
    const start = message.subjectStart + prefixLength;
    const handle = store.findSubject(bytes, start, subjectEnd);
    const seq = store.subjectLastSeq(handle);
    if (this.#sendAtOnce(seq, isBare)) return;
    const subject = latin1(bytes, start, subjectEnd);
    if (seq === 0 && !hasWildcard(subject)) return this.#sendStatus(NOT_FOUND);
    const load = loadNearest(store, store.filter([subject]), Infinity, -1, this.#view);
    this.#start(message, (to) => this.#sendOne(to, load, isBare));
  }

  #get(message: Inbound): void {
    if (!this.#accept(message)) return;
    if (message.size === message.headerLength) return this.#sendStatus(EMPTY_REQUEST);
    const request = this.#parse(message);
    if (request === null) return;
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
    const isBySeq = !isMulti && request.batch === 0 && request.next_by_subj === "";
    if (isBySeq && this.#sendAtOnce(request.seq, request.no_hdr)) return;
    this.#start(message, (to) => {
      if (isMulti) return this.#sendMultiLast(to, request);
      if (request.batch !== 0) return this.#sendBatch(to, request);
      return this.#sendOne(to, loadRequested(this.#stream, request, this.#view), request.no_hdr);
    });
  }

  /** Sends a small message if nothing has to be waited for. After false, the request runs as work. */
  #sendAtOnce(seq: number, isBare: boolean): boolean {
    const { store } = this.#stream;
    if (seq === 0 || this.#gate.isFull || store.sizeAt(seq) >= BYTES_PER_CHECK) return false;
    if (!loadAtOnce(store, seq, this.#view)) return false;
    this.#sendLoaded(isBare);
    return true;
  }

  /** Null if the request has been refused. */
  #parse(message: Inbound): GetRequest | null {
    const { options, bus } = this.#stream;
    const text = bodyTextOf(message);
    try {
      if (jsonSizeFault(text, options.bounds.requestValues, bus) === null)
        return decode(text, GET_REQUEST);
      this.#sendStatus(TOO_MANY_VALUES);
    } catch (cause) {
      if (!(cause instanceof ApiError)) throw cause;
      this.#sendStatus(MALFORMED_REQUEST);
    }
    return null;
  }

  /**
   * Runs `serve`, and sends the status that it returns. If that takes more than this turn, a client is
   * paused meanwhile, so its pipelined requests wait in its socket and are answered in order.
   */
  #start(message: Inbound, serve: (to: Requester) => Work<Uint8Array | null>): void {
    const { worker, memory, bus } = this.#stream;
    const size = waitingSize(message) + REQUEST_EXPANSION * message.size;
    if (!memory.requests.admits(size)) return this.#sendStatus(OUT_OF_MEMORY);
    const to = {
      reply: copyOf(message.bytes, message.replyStart, message.replyEnd),
      uncheckedBytes: 0,
    };
    const progress = { isDone: false, ended: (): void => {} };
    worker.start(this.#respond(to, serve(to), progress));
    if (progress.isDone) return;
    const resume = bus.pauseSender();
    memory.requests.charge(size);
    progress.ended = () => {
      memory.requests.release(size);
      resume?.();
    };
  }

  *#respond(
    to: Requester,
    work: Work<Uint8Array | null>,
    progress: { isDone: boolean; ended(): void },
  ): Work {
    try {
      if (this.#gate.isFull) yield* this.#gate.waitForRoom();
      const last = yield* work;
      this.#response.setSubject(to.reply);
      if (last !== null)
        this.#gate.publish(this.#response.setHeader(last).setBody(), this.#gate.shownSeq);
    } finally {
      progress.isDone = true;
      progress.ended();
    }
  }

  *#sendOne(to: Requester, load: Work<boolean>, isBare: boolean): Work<Uint8Array | null> {
    if (!(yield* load)) return NOT_FOUND;
    this.#response.setSubject(to.reply);
    yield* this.#pace(to, this.#sendLoaded(isBare));
    return null;
  }

  *#sendBatch(to: Requester, request: GetRequest): Work<Uint8Array> {
    const { store } = this.#stream;
    const view = this.#view;
    const filter = filterOf(store, request);
    const start = yield* startSeqOf(this.#stream, request);
    const matches = store.countFrom(filter, start);
    while (!matches.advance(store.lastSeq)) yield;
    let pending = matches.count;
    let room = this.#maxBytes(request);
    let last = 0;
    for (let count = 0; count < request.batch && (count === 0 || room > 0); count++) {
      const from = Math.max(start, last + 1);
      if (count === matches.count || !(yield* loadNearest(store, filter, from, 1, view))) {
        if (count === 0) return NOT_FOUND;
        break;
      }
      matches.pass(from, view.seq);
      this.#response.setSubject(to.reply);
      pending--;
      const size = request.no_hdr ? this.#sendLoaded(true) : this.#sendMember(pending, last);
      room -= size;
      last = view.seq;
      if (!(yield* this.#pace(to, size))) break;
      // Each search may have taken a whole step.
      if (filter !== null) yield;
    }
    return latin1Bytes(endOfBatch(pending, last));
  }

  *#sendMultiLast(to: Requester, request: GetRequest): Work<Uint8Array> {
    const held = new HeldMessages(this.#stream);
    const maxBytes = Math.min(this.#maxBytes(request), MULTI_LAST_BYTES_PER_CHECK);
    try {
      let selection = yield* this.#selectLast(request);
      if (ArrayBuffer.isView(selection)) return selection;
      if (!(yield* held.load(selection.seqs, maxBytes))) {
        selection = yield* this.#selectLast(request);
        if (ArrayBuffer.isView(selection)) return selection;
        // The replacements were just written, so they are in the page cache.
        finishBlocking(held.load(selection.seqs, maxBytes));
      }
      return yield* this.#sendSelection(to, request, selection, held);
    } finally {
      held.release();
    }
  }

  /** Returns a status if there is nothing to send. */
  *#selectLast(request: GetRequest): Work<Selection | Uint8Array> {
    const { store } = this.#stream;
    let upTo = request.up_to_seq === 0 ? store.lastSeq : request.up_to_seq;
    if (request.up_to_time !== undefined) {
      upTo = (yield* findByTime(this.#stream, request.up_to_time)) - 1;
      if (upTo < store.firstSeq) return NO_RESULTS;
    }
    const filter = store.filter(request.multi_last.map((subject) => utf8ToLatin1(subject)));
    const seqs = yield* store.lastPerSubject(filter, upTo, MAX_MULTI_LAST_SUBJECTS);
    if (seqs.length === 0) return NO_RESULTS;
    if (seqs.length > MAX_MULTI_LAST_SUBJECTS) return TOO_MANY_RESULTS;
    const wanted = seqs.filter((seq) => seq >= request.seq);
    return {
      seqs: request.batch > 0 ? wanted.slice(0, request.batch) : wanted,
      total: wanted.length,
      upTo,
    };
  }

  *#sendSelection(
    to: Requester,
    request: GetRequest,
    { seqs, total, upTo }: Selection,
    held: HeldMessages,
  ): Work<Uint8Array> {
    const { store } = this.#stream;
    let pending = total;
    let room = this.#maxBytes(request);
    let last = 0;
    for (const seq of seqs) {
      const copy = held.get(seq);
      if (copy === undefined && !(yield* loadMessage(store, seq, this.#view))) return NOT_FOUND;
      this.#response.setSubject(to.reply);
      const size = this.#sendMember(--pending, last, copy);
      room -= size;
      last = seq;
      // A message that is replaced during a pause ends the response, so small responses have none.
      if (room <= 0 || !(yield* this.#pace(to, size, MULTI_LAST_BYTES_PER_CHECK))) break;
    }
    const shownUpTo = BigInt(upTo) < 2n ** 64n ? BigInt(upTo) : 2n ** 64n - 1n;
    return latin1Bytes(
      appendHeader(endOfBatch(pending, last), "Nats-UpTo-Sequence", String(shownUpTo)),
    );
  }

  /** Lets other work run, and waits for a slow requester. False if the requester has gone. */
  *#pace(to: Requester, sent: number, interval = BYTES_PER_CHECK): Work<boolean> {
    to.uncheckedBytes += sent + ENVELOPE_BYTES;
    if (to.uncheckedBytes < interval) return true;
    to.uncheckedBytes = 0;
    yield* this.#gate.waitForRoom();
    const target = this.#stream.bus.target(latin1(to.reply, 0, to.reply.length));
    yield target.isCongested() ? (resume) => target.whenDrained(resume) : undefined;
    return target.hasInterest();
  }

  /** More than `max_pending` would only make the requester a slow consumer. */
  #maxBytes({ max_bytes }: GetRequest): number {
    const { maxPending } = this.#stream.options;
    return max_bytes === 0 ? maxPending : Math.min(max_bytes, maxPending);
  }

  #sendMember(pending: number, last: number, view = this.#view): number {
    this.#headers
      .begin(view)
      .add("Nats-Num-Pending", pending)
      .add("Nats-Last-Sequence", last)
      .finish(this.#response);
    // `Nats-Num-Pending` counts later messages, so those must be committed too.
    return this.#sendBody(view, Math.max(view.seq, this.#gate.shownSeq));
  }

  #sendLoaded(isBare: boolean): number {
    if (isBare) this.#response.setHeader();
    else this.#headers.begin(this.#view).finish(this.#response);
    return this.#sendBody(this.#view, this.#view.seq);
  }

  /** Returns the size that counts towards `max_bytes`. */
  #sendBody(view: MessageView, shownSeq: number): number {
    const { payloadStart, payloadEnd } = view;
    this.#gate.publish(
      this.#response.setBody(view.payloadBytes, payloadStart, payloadEnd),
      shownSeq,
    );
    const envelope = view.subjectEnd - view.subjectStart + view.headerEnd - view.headerStart;
    effort.steps += 16 + ((envelope + payloadEnd - payloadStart) >> 6);
    return envelope + payloadEnd - payloadStart;
  }

  /** A status shows no message, so it skips the queue of held responses when that is full. */
  #sendStatus(header: Uint8Array): void {
    const response = this.#response.setHeader(header).setBody();
    if (this.#gate.isFull) this.#stream.bus.publish(response);
    else this.#gate.publish(response, 0);
  }
}

function hasBatchMembers({ batch, multi_last, up_to_seq, up_to_time }: GetRequest): boolean {
  return batch !== 0 || multi_last.length > 0 || up_to_seq !== 0 || up_to_time !== undefined;
}

function endOfBatch(pending: number, last: number): string {
  return statusHeader(`204 EOB\r\nNats-Num-Pending: ${pending}\r\nNats-Last-Sequence: ${last}`);
}
