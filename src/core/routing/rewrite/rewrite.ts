/**
 * HOT PATH (mapping and service import benchmarks). Builds a copy of a message with another
 * subject, reply or header.
 *
 * Rewrites nest, since one import may lead to another, so there is a reused view and buffer for
 * each depth. A large payload gets its own buffer, which all receivers reference.
 */
import { copyOf } from "../../bytes/ascii.ts";
import { type BufferPool, Slab } from "../../bytes/buffer-pool.ts";
import type { OutputHost } from "../../runtime/host.ts";
import { copyBytes } from "../../model/flow/outbox.ts";
import type { ServiceExportSpec } from "../../model/account/exports.ts";
import { IMPORTED_AS_ANSWER, IMPORTED_AS_REQUEST, Message } from "../../model/message.ts";

/** Receivers reference payloads of at least this size instead of copying them. */
const MIN_SLICE_SIZE = 32 * 1024;
const FIRST_SIZE = 4096;
/** Blanks, CRLF and the digits of two lengths. */
const LINE_ROOM = 32;

/** A subject as wire bytes, with its hash. */
export interface SubjectBytes {
  readonly bytes: Uint8Array;
  readonly hash: number;
}

/** The subject argument for `enter` that keeps the subject of `m`. */
export function sameSubject(m: Message): SubjectBytes {
  return { bytes: copyOf(m.bytes, m.subjectStart, m.subjectEnd), hash: m.hash };
}

/** The reply argument for `enter` that keeps the reply. */
export const KEEP_REPLY: Uint8Array = new Uint8Array(0);

class View {
  readonly message = new Message();
  slab = new Slab(new Uint8Array(FIRST_SIZE));
  /** The service that the message came through, as a request or as an answer. */
  offer: ServiceExportSpec | null = null;
  /** The message that this one was rewritten from. */
  source = this.message;

  room(length: number): Slab {
    if (length > this.slab.bytes.length) {
      this.slab = new Slab(new Uint8Array(Math.max(length, 2 * this.slab.bytes.length)));
    }
    return this.slab;
  }
}

export class Rewriter {
  readonly #pool: BufferPool;
  readonly #host: OutputHost;
  readonly #views: View[] = [];
  #first: Message | null = null;
  /** The number of nested rewritten messages being delivered. */
  depth = 0;

  constructor(host: OutputHost) {
    this.#host = host;
    this.#pool = host.output.pool;
  }

  /**
   * Returns a rewritten copy of `m`, or null if imports are nested too deep. A null `reply` removes
   * the reply, and a null `header` keeps the headers. `offer` is the service export that the
   * message crosses. Call `leave` after delivering the copy.
   */
  enter(
    m: Message,
    subject: SubjectBytes,
    reply: Uint8Array | null,
    header: Uint8Array | null,
    offer: ServiceExportSpec | null = null,
  ): Message | null {
    if (this.isFull) return this.#refuse();
    if (this.depth === 0) this.#first = m;
    let view = this.#views[this.depth];
    if (view === undefined) this.#views.push((view = new View()));
    this.depth++;
    const out = view.message;
    layOut(this.#pool, view, m, subject, reply, header);
    view.offer = offer;
    view.source = m;
    out.imported = offer === null ? m.imported : IMPORTED_AS_REQUEST;
    out.trace = m.trace;
    out.isMetric = m.isMetric;
    out.isOfHub = m.isOfHub;
    out.isRoutedAnswer = m.isRoutedAnswer;
    out.requester = m.requester;
    out.wire = out.sentTo = out.subjectText = null;
    return out;
  }

  #refuse(): null {
    const { scheduler, limits, options } = this.#host;
    limits.report(
      "import_depth",
      scheduler.current?.account.name ?? (options.systemAccount || "$G"),
    );
    return null;
  }

  /**
   * Whether the current message has already crossed this service. It must not cross again, or a
   * reply would become a request to the responder.
   */
  cameThrough(offer: ServiceExportSpec): boolean {
    for (let i = 0; i < this.depth; i++) if (this.#views[i]?.offer === offer) return true;
    return false;
  }

  /**
   * Counts one service import crossing, plus one per 4 KiB of subject. Returns false once all paths
   * of the current message together exceed the limit. Imports that branch and rejoin double the
   * paths at each step.
   */
  mayCross(m: Message, limit: number): boolean {
    let first = m;
    for (let i = this.depth - 1; i >= 0; i--) {
      const { offer, source } = this.#views[i] as View;
      if (offer !== null) first = source;
    }
    first.crossings += 1 + ((m.subjectEnd - m.subjectStart) >> 12);
    return first.crossings <= limit;
  }

  /** Whether the `import_depth` limit is reached. Each nested import or mapping is one level. */
  get isFull(): boolean {
    // The limit is at least 1, so the common first rewrite need not read it.
    return this.depth > 0 && this.depth >= this.#host.options.bounds.importDepth;
  }

  /** The current message as its sender wrote it, before all mappings and imports. */
  asSent(m: Message): Message {
    return this.depth === 0 ? m : (this.#first ?? m);
  }

  /** Whether the current message was a service reply at any depth. */
  get wasAnswer(): boolean {
    return this.#views.some(
      ({ message }, i) => i < this.depth && message.imported === IMPORTED_AS_ANSWER,
    );
  }

  /** The message that `leave` would end. */
  get innermost(): Message | undefined {
    return this.#views[this.depth - 1]?.message;
  }

  /** Ends the most recent `enter`. */
  leave(): void {
    if (this.depth === 0) throw new Error("no rewritten message is being delivered");
    this.depth--;
    const view = this.#views[this.depth] as View;
    view.source = view.message;
    view.message.release();
  }

  /** Leaves all rewritten messages after an exception. */
  reset(): void {
    while (this.depth > 0) this.leave();
  }
}

function layOut(
  pool: BufferPool,
  view: View,
  m: Message,
  subject: SubjectBytes,
  reply: Uint8Array | null,
  header: Uint8Array | null,
): void {
  const o = view.message;
  const kept = reply === KEEP_REPLY;
  const replyLength = kept ? m.replyEnd - m.replyStart : reply === null ? 0 : reply.length;
  const headerLength = header === null ? m.headerLength : header.length;
  const bodyStart = header === null ? m.payloadStart : m.payloadStart + m.headerLength;
  const size = m.size - m.headerLength + headerLength;
  const room = subject.bytes.length + replyLength + size + LINE_ROOM;
  let target: Slab;
  if (size >= MIN_SLICE_SIZE) {
    target = pool.fit(room);
    o.slab = target;
    o.owned = true;
  } else {
    target = view.room(room);
    o.owned = false;
  }
  const out = target.bytes;
  let at = put(out, 0, subject.bytes);
  o.subjectStart = 0;
  o.subjectEnd = at;
  o.hash = subject.hash;
  o.matchedIn = null;
  out[at++] = 32;
  o.restStart = at;
  if (replyLength === 0) o.replyStart = o.replyEnd = 0;
  else {
    o.replyStart = at;
    at = kept
      ? copyBytes(target, at, m, m.replyStart, m.replyEnd)
      : put(out, at, reply as Uint8Array);
    o.replyEnd = at;
    out[at++] = 32;
  }
  if (headerLength === 0) o.headerStart = o.headerEnd = 0;
  else {
    o.headerStart = at;
    at = putNumber(out, at, headerLength);
    o.headerEnd = at;
    out[at++] = 32;
  }
  o.headerLength = headerLength;
  o.sizeStart = at;
  at = putNumber(out, at, size);
  o.sizeEnd = at;
  o.size = size;
  out[at++] = 13;
  out[at++] = 10;
  o.payloadStart = at;
  if (header !== null) at = put(out, at, header);
  // This includes the payload's CRLF.
  at = copyBytes(target, at, m, bodyStart, m.frameEnd);
  o.frameEnd = at;
  o.bytes = out;
  o.view = target.view;
  o.queues = m.queues;
}

function put(out: Uint8Array, at: number, bytes: Uint8Array): number {
  const length = bytes.length;
  if (length > 96) {
    out.set(bytes, at);
    return at + length;
  }
  for (let i = 0; i < length; i++) out[at++] = bytes[i] as number;
  return at;
}

function putNumber(out: Uint8Array, at: number, n: number): number {
  let digits = 1;
  for (let power = 10; n >= power; power *= 10) digits++;
  let rest = n;
  for (let i = at + digits - 1; i >= at; i--) {
    const next = (rest / 10) | 0;
    out[i] = 48 + rest - next * 10;
    rest = next;
  }
  return at + digits;
}
