/**
 * HOT PATH (bench rows "through a mapping", "through a service import"). A message under another subject, with
 * another reply or header: laid out in a view of its own.
 *
 * Views are kept by depth (an import may lead to another one) and their buffers are used again, except for
 * payloads that receivers keep slices of: those get a buffer to themselves, once for all receivers.
 */
import { copyOf } from "../../bytes/ascii.ts";
import { type BufferPool, Slab } from "../../bytes/buffer-pool.ts";
import type { OutputHost } from "../../runtime/host.ts";
import { copyBytes } from "../../model/flow/outbox.ts";
import type { ServiceExportSpec } from "../../model/account/exports.ts";
import { IMPORTED_AS_ANSWER, IMPORTED_AS_REQUEST, Message } from "../../model/message.ts";

/** As for outboxes: from here on receivers keep slices. */
const SLICE_MIN = 32 * 1024;
const FIRST_SIZE = 4096;
/** Blanks, CRLF and the digits of two lengths. */
const LINE_ROOM = 32;

/** A subject as it is written, with its hash. */
export interface SubjectBytes {
  readonly bytes: Uint8Array;
  readonly hash: number;
}

/** In place of a subject: that of `m`. */
export function sameSubject(m: Message): SubjectBytes {
  return { bytes: copyOf(m.bytes, m.subjectStart, m.subjectEnd), hash: m.hash };
}

/** In place of a reply: leave it as it is. */
export const KEEP_REPLY: Uint8Array = new Uint8Array(0);

class View {
  readonly message = new Message();
  slab = new Slab(new Uint8Array(FIRST_SIZE));
  /** The service that the message came through, as a request or as an answer. */
  offer: ServiceExportSpec | null = null;
  /** What it was made of. */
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
  /** How many rewritten messages are being delivered, one inside the other. */
  depth = 0;

  constructor(host: OutputHost) {
    this.#host = host;
    this.#pool = host.output.pool;
  }

  /**
   * `m` under another subject; null if imports are nested too deep. `reply` null takes the reply off, `header` null
   * keeps the header block, `offer` is the service through which it changes its account. Must be followed by `leave`.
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
    out.asker = m.asker;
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
   * Whether the message at hand came through this service already. It does not do so again: an answer would be a
   * request to whoever gave it.
   */
  cameThrough(offer: ServiceExportSpec): boolean {
    for (let i = 0; i < this.depth; i++) if (this.#views[i]?.offer === offer) return true;
    return false;
  }

  /**
   * Counts a service import that `m` comes to, once more for each 4 KiB of its subject. False: one too many, on all ways of the message at hand together. Imports
   * that branch and meet again double it at each step.
   */
  mayCross(m: Message, most: number): boolean {
    let first = m;
    for (let i = this.depth - 1; i >= 0; i--) {
      const { offer, source } = this.#views[i] as View;
      if (offer !== null) first = source;
    }
    first.crossings += 1 + ((m.subjectEnd - m.subjectStart) >> 12);
    return first.crossings <= most;
  }

  /** `enter` would refuse: each import and mapping in a row is a level of the stack. */
  get isFull(): boolean {
    // The bound is 1 at least, and most messages are renamed once.
    return this.depth > 0 && this.depth >= this.#host.options.bounds.importDepth;
  }

  /** The message at hand as its sender wrote it, before all mappings and imports. */
  asSent(m: Message): Message {
    return this.depth === 0 ? m : (this.#first ?? m);
  }

  /** Whether the message at hand was the answer of a service somewhere on its way. */
  get wasAnswer(): boolean {
    return this.#views.some(
      ({ message }, i) => i < this.depth && message.imported === IMPORTED_AS_ANSWER,
    );
  }

  /** The message that `leave` would end. */
  get innermost(): Message | undefined {
    return this.#views[this.depth - 1]?.message;
  }

  /** The message that was entered last is delivered. */
  leave(): void {
    if (this.depth === 0) throw new Error("no rewritten message is being delivered");
    this.depth--;
    const view = this.#views[this.depth] as View;
    view.source = view.message;
    view.message.release();
  }

  /** After an error nothing is being delivered any more. */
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
  if (size >= SLICE_MIN) {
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
  // The payload's CRLF comes along.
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
