/**
 * HOT PATH (all delivery benchmarks). Writes one frame for one subscription: `MSG subject sid `,
 * then the rest of the incoming frame unchanged. `deliver.ts` chooses the receivers.
 */
import { MIN_SLICE_SIZE } from "../../protocol/frame-builder.ts";
import { copyBytes } from "../../bytes/put.ts";
import type { Latin1 } from "../../bytes/ascii.ts";
import type { RoutingHost } from "../host.ts";
import { KIND_INTERNAL } from "../../model/link/kinds.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import type { Outbox } from "../../model/flow/outbox.ts";
import { traceDelivery } from "../../runtime/log/protocol-trace.ts";
import type { Slab } from "../../bytes/buffer-pool.ts";
import type { Message } from "../../model/message.ts";
import { deliverChecked, deliverInternal, writeWithoutHeaders } from "./deliver-checked.ts";
import { autoUnsubscribe } from "../../registry/subscriptions.ts";

/**
 * An outbox with this many ranges joins no further shared batch. After a chunk with many subjects,
 * each batch would cost a buffer and a range for a few bytes.
 */
export const MAX_RANGES = 64;
const DOLLAR = 36;
const UNDERSCORE = 95;
const UPPER_G = 71;
export const UPPER_H = 72;
/** `MSG ` as a little-endian word. */
export const MSG_AND_BLANK = 0x2047534d;
/** Room for a control line besides subject, sid and the rest: verbs, blanks, numbers. */
export const LINE_ROOM = 64;

/** Delivers to one client or internal subscription. Returns 1 if it got the message, else 0. */
export function deliverToSub(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  sub: Subscription,
  queue: Latin1,
): number {
  const link = sub.link;
  if (sub.closed || (link === source && !link.echo)) return 0;
  if (link.kind === KIND_INTERNAL) return deliverInternal(source, m, sub, queue);
  if (link.full && engine.output.stalls.skips(source, link)) return 0;
  if (link.checksDelivery && !deliverChecked(engine, sub, m, queue)) return 0;
  if (link.codec !== null) return link.codec.deliver(source, m, sub);
  writeMsg(engine, link, m, sub.sidPart);
  sub.delivered++;
  countOut(engine, link, m.size);
  if (engine.options.trace) traceDelivery(engine, link, m, sub.sid);
  if (sub.max > 0 && sub.delivered >= sub.max) autoUnsubscribe(engine, sub);
  return 1;
}

export function countOut(engine: RoutingHost, link: Link, size: number): void {
  link.outMsgs++;
  link.outBytes += size;
  if (!link.dirty) engine.output.markDirty(link);
  if (link.out.closedBytes !== 0) engine.output.stalls.check(link);
}

/** `MSG subject sid ` and then the rest of the incoming frame as it stands. */
function writeMsg(engine: RoutingHost, link: Link, m: Message, sidPart: Uint8Array): void {
  const out = link.out;
  if (m.headerEnd !== 0 && !link.headers) {
    writeWithoutHeaders(out, m, sidPart);
    return;
  }
  if (m.size >= MIN_SLICE_SIZE) {
    writeSliced(engine, out, m, sidPart);
    return;
  }
  const room = m.frameEnd - m.subjectStart + sidPart.length + LINE_ROOM;
  const target = out.reserve(room);
  const at = writeHead(target, out.position, m, sidPart);
  out.advance(
    m.restStart >= 0
      ? copyBytes(target, at, m, m.restStart, m.frameEnd)
      : writeRest(target, at, m, m.frameEnd),
  );
}

export function writeHead(target: Slab, at: number, m: Message, sidPart: Uint8Array): number {
  const out = target.bytes;
  if (m.headerEnd !== 0) out[at++] = UPPER_H;
  target.view.setInt32(at, MSG_AND_BLANK, true);
  at = copyBytes(target, at + 4, m, m.subjectStart, m.subjectEnd);
  for (let i = 0; i < sidPart.length; i++) out[at++] = sidPart[i] as number;
  return at;
}

/**
 * Writes `[reply ][header ]size CRLF` token by token, then the payload up to `end`. Used when the
 * incoming line had irregular spacing.
 */
export function writeRest(target: Slab, at: number, m: Message, end: number): number {
  if (m.replyEnd !== 0) {
    at = copyBytes(target, at, m, m.replyStart, m.replyEnd);
    target.bytes[at++] = 32;
  }
  return writeSizes(target, at, m, end);
}

export function writeSizes(target: Slab, at: number, m: Message, end: number): number {
  const out = target.bytes;
  if (m.headerEnd !== 0) {
    at = copyBytes(target, at, m, m.headerStart, m.headerEnd);
    out[at++] = 32;
  }
  at = copyBytes(target, at, m, m.sizeStart, m.sizeEnd);
  out[at++] = 13;
  out[at++] = 10;
  return end > m.payloadStart ? copyBytes(target, at, m, m.payloadStart, end) : at;
}

/** A large payload is not copied per receiver: the outbox keeps a slice of the incoming buffer. */
function writeSliced(engine: RoutingHost, out: Outbox, m: Message, sidPart: Uint8Array): void {
  const room = m.payloadStart - m.subjectStart + sidPart.length + LINE_ROOM;
  const target = out.reserve(room);
  const at = writeHead(target, out.position, m, sidPart);
  out.advance(writeRest(target, at, m, 0));
  appendPayload(engine, out, m);
}

/**
 * Appends a reference to the payload and its CRLF, after copying it out of a shared read buffer.
 */
export function appendPayload(engine: RoutingHost, out: Outbox, m: Message): void {
  if (!m.owned) m.own(engine.output.pool);
  out.appendPiece(m.bytes.subarray(m.payloadStart, m.frameEnd), m.slab);
}

/**
 * A quick test for subjects that may be reserved, such as the JetStream API: those that start with
 * `$` or with a gateway reply prefix.
 */
export function mayBeReserved({ bytes, subjectStart }: Message): boolean {
  const first = bytes[subjectStart];
  return first === DOLLAR || (first === UNDERSCORE && bytes[subjectStart + 1] === UPPER_G);
}
