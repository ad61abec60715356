/**
 * HOT PATH (mapping and service import benchmarks). Builds a copy of a message with another
 * subject, reply or header.
 *
 * Rewrites nest, since one import may lead to another, so there is a reused view and buffer for
 * each depth. A large payload gets its own buffer, which all receivers reference.
 */
import { FrameBuilder } from "../../protocol/frame-builder.ts";
import { copyBytes, putBytes } from "../../bytes/put.ts";
import { copyOf } from "../../bytes/ascii.ts";
import type { BufferPool } from "../../bytes/buffer-pool.ts";
import type { OutputHost } from "../../runtime/host.ts";
import type { ServiceExportSpec } from "../../model/account/exports.ts";
import { IMPORTED_AS_ANSWER, IMPORTED_AS_REQUEST, Message } from "../../model/message.ts";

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
  readonly builder: FrameBuilder<Message>;
  /** The service that the message came through, as a request or as an answer. */
  offer: ServiceExportSpec | null = null;
  /** The message that this one was rewritten from. */
  source = this.message;

  constructor(pool: BufferPool) {
    this.builder = new FrameBuilder(pool, this.message);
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
    if (view === undefined) this.#views.push((view = new View(this.#pool)));
    this.depth++;
    const out = layOut(view.builder, m, subject, reply, header);
    view.offer = offer;
    view.source = m;
    out.imported = offer === null ? m.imported : IMPORTED_AS_REQUEST;
    out.trace = m.trace;
    out.isMetric = m.isMetric;
    out.isOfHub = m.isOfHub;
    out.isRoutedAnswer = m.isRoutedAnswer;
    out.queues = m.queues;
    out.identity = m.identity;
    out.requester = m.requester;
    out.wire = out.sentTo = out.subjectText = out.fanOut = null;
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
  builder: FrameBuilder<Message>,
  m: Message,
  subject: SubjectBytes,
  reply: Uint8Array | null,
  header: Uint8Array | null,
): Message {
  const isKept = reply === KEEP_REPLY;
  const replyLength = isKept ? m.replyEnd - m.replyStart : (reply?.length ?? 0);
  const headerLength = header === null ? m.headerLength : header.length;
  const size = m.size - m.headerLength + headerLength;
  const slab = builder.begin(subject.bytes.length + replyLength, headerLength, size);
  let at = builder.endSubject(putBytes(slab.bytes, 0, subject.bytes), subject.hash);
  if (isKept) at = copyBytes(slab, at, m, m.replyStart, m.replyEnd);
  else if (reply !== null) at = putBytes(slab.bytes, at, reply);
  at = builder.endLine(at);
  if (header !== null) at = putBytes(slab.bytes, at, header);
  const start = header === null ? m.payloadStart : m.payloadStart + m.headerLength;
  return builder.end(copyBytes(slab, at, m, start, m.payloadStart + m.size));
}
