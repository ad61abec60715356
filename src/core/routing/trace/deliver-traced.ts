/**
 * Delivers a traced message receiver by receiver and records each outcome. This is off the hot
 * path, where `m.trace` is null.
 */
import { latin1, type Latin1 } from "../../bytes/ascii.ts";
import type { RoutingHost } from "../host.ts";
import { KIND_INTERNAL } from "../../model/link/kinds.ts";
import { isOpen, type Link, type Subscription } from "../../model/link/link.ts";
import { setLenient } from "../../protocol/header-block.ts";
import type { Message } from "../../model/message.ts";
import { isDeliveryDenied } from "../deliver/deliver-checked.ts";
import { deliverToSub } from "../deliver/deliver-one.ts";
import { TRACE_ERRORS, TRACE_HOP, type TraceError } from "../../model/message-trace.ts";
import { KEEP_REPLY, sameSubject } from "../rewrite/rewrite.ts";

/** The first server protocol version that supports message tracing. */
const TRACING_PROTO = 3;

/**
 * Delivers to one local subscription. Returns 1 if it got the message or, in trace-only mode, would
 * have.
 */
export function deliverTraced(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  sub: Subscription,
  queue: Latin1,
  subject: Latin1 = sub.subject,
): number {
  const { trace } = m;
  const { link } = sub;
  // Imports run even in trace-only mode, because the messages that they forward are traced too.
  if (trace === null || link.kind === KIND_INTERNAL) {
    return deliverToSub(engine, source, m, sub, queue);
  }
  const error = faultOf(engine, source, m, sub, queue);
  if (error === "" && !trace.request.only) deliverToSub(engine, source, m, sub, queue);
  trace.delivered(link, { subject, queue, hop: "" }, error);
  return error === "" ? 1 : 0;
}

function faultOf(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  sub: Subscription,
  queue: Latin1,
): TraceError | "" {
  const { link } = sub;
  if (link === source && !link.echo) return TRACE_ERRORS.noEcho;
  if (link.full && engine.output.stalls.skips(source, link)) return TRACE_ERRORS.slowConsumer;
  if (link.checksDelivery && isDeliveryDenied(engine, sub, m, queue)) {
    return TRACE_ERRORS.subscriptionDenied;
  }
  if (sub.closed) return TRACE_ERRORS.subscriptionClosed;
  return isOpen(link) ? "" : TRACE_ERRORS.clientClosed;
}

/** Sends a traced message to another server through `send`, with a header for its hop number. */
export function deliverTracedToServer(
  engine: RoutingHost,
  link: Link,
  m: Message,
  send: (m: Message) => number,
): number {
  const { trace } = m;
  if (trace === null) return send(m);
  const to = { subject: "", queue: "", hop: trace.nextHop() } as const;
  const isSupported = (link.server?.proto ?? 0) >= TRACING_PROTO;
  // A peer without tracing support would deliver a trace-only message.
  if (trace.request.only && !isSupported) {
    trace.delivered(link, to, TRACE_ERRORS.notSupportedOnly);
    return 0;
  }
  const block = latin1(m.bytes, m.payloadStart, m.payloadStart + m.headerLength);
  const header = setLenient(block, TRACE_HOP, to.hop);
  const droppedMsgs = link.paced?.droppedMsgs ?? 0;
  const view = engine.router.rewriter.enter(m, sameSubject(m), KEEP_REPLY, header);
  if (view === null) return 0;
  const delivered = send(view);
  engine.router.rewriter.leave();
  let error: TraceError | "" = isSupported ? "" : TRACE_ERRORS.notSupported;
  if (delivered === 0) error = TRACE_ERRORS.publishDenied;
  else if ((link.paced?.droppedMsgs ?? 0) > droppedMsgs) error = TRACE_ERRORS.slowConsumer;
  trace.delivered(link, to, error);
  return delivered;
}
