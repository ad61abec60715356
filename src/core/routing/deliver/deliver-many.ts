/**
 * Delivers one message to thousands of subscriptions that cannot share a frame, such as those of
 * one client. The delivery runs as a job in steps. The sender's input is paused until it ends,
 * which keeps message order.
 */
import type { Task } from "../../contract/task.ts";
import { requesterOf, type Link, type Subscription } from "../../model/link/link.ts";
import { Message } from "../../model/message.ts";
import { TRACE_STEP_BYTES } from "../../model/message-trace.ts";
import { flushInSteps } from "../../runtime/output/flush.ts";
import { deliverTraced } from "../trace/deliver-traced.ts";
import type { RoutingHost } from "../host.ts";
import { sendDeferredCopies } from "./deferred-copies.ts";
import { receiverOf, type Receivers } from "./waiting-receivers.ts";
import { MAX_FRAMES_AT_ONCE, type MatchResult } from "../../model/account/match.ts";

const STEP = 256;
/** The most links written to in one step. Each costs a system call at the next flush. */
const LINKS_IN_STEP = 32;
/** The estimated overhead of a waiting message, including its sender if that has closed. */
const WAITING_BYTES = 4096;

/** Delivers a traced message to the plain local subscriptions, one frame each. */
export function deliverPlainTraced(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  result: MatchResult,
): number {
  const { singles, fans } = result;
  const subs = (): Subscription[] => singles.concat(fans.flatMap((fan) => fan.subs));
  const count = fans.reduce((sum, fan) => sum + fan.subs.length, singles.length);
  if (count > MAX_FRAMES_AT_ONCE && source === engine.scheduler.current && source !== null)
    return deliverInSteps(engine, source, m, engine.router.waiting.of(result, subs));
  return deliverEach(engine, source, m, subs());
}

function deliverEach(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  subs: readonly Subscription[],
): number {
  let delivered = 0;
  for (const sub of subs) delivered += deliverTraced(engine, source, m, sub, "");
  return delivered;
}

export function deliverSinglesInSteps(
  engine: RoutingHost,
  source: Link,
  m: Message,
  singles: readonly Subscription[],
): number {
  return deliverInSteps(
    engine,
    source,
    m,
    engine.router.waiting.of(singles, () => singles),
  );
}

/** Delivers to `receivers.now` and queues the rest. Returns the approximate number of receivers. */
function deliverInSteps(
  engine: RoutingHost,
  source: Link,
  m: Message,
  receivers: Receivers,
): number {
  const { jobs } = engine.scheduler;
  const { waiting } = engine.router;
  const { now, later } = receivers;
  let delivered = deliverEach(engine, source, m, now);
  // The trace records two steps for each receiver: the import and the delivery.
  const steps = m.trace === null ? 0 : 2 * later.length;
  const size = WAITING_BYTES + 2 * (m.frameEnd - m.subjectStart) + steps * TRACE_STEP_BYTES;
  // The first message may always wait, however many receivers it has.
  const isFirst = receivers.messages === 0 && !jobs.isBusy(source.account);
  if (!isFirst && !waiting.admits(receivers, size, source.account.name)) {
    const taking = later.filter((sub) => takes(sub, m));
    return delivered + deliverEach(engine, source, m, taking);
  }
  if (later.some((sub) => takes(sub, m) && !sub.closed && (sub.link !== source || source.echo)))
    delivered += later.length;
  m.trace?.keepOpen();
  const copy = copyOf(m, engine);
  waiting.enter(receivers, size);
  // A route also carries other accounts, so it does not queue behind other senders.
  const line = source.kind.carriesManyAccounts ? [] : receivers.jobQueue;
  jobs.addInOrder(source, copies(engine, source, copy, receivers, size), line);
  return delivered;
}

/** A request that came through a service import is not passed on by stream imports. */
function takes(sub: Subscription, m: Message): boolean {
  return sub.receiver === null || !m.isOfService;
}

function* copies(
  engine: RoutingHost,
  source: Link,
  m: Message,
  receivers: Receivers,
  size: number,
): Task {
  const links = new Set<Link>();
  const { dirtyLinks } = engine.output;
  const { deferredCopies, waiting } = engine.router;
  let maxDirty = dirtyLinks.length + LINKS_IN_STEP;
  try {
    for (const [i, sub] of receivers.later.entries()) {
      if (takes(sub, m)) deliverTraced(engine, source, m, sub, "");
      links.add(receiverOf(sub));
      if (i % STEP > 0 && dirtyLinks.length < maxDirty) continue;
      sendDeferredCopies(deferredCopies, source, m);
      yield;
      maxDirty = dirtyLinks.length + LINKS_IN_STEP;
    }
  } finally {
    waiting.leave(receivers, size);
    sendDeferredCopies(deferredCopies, source, m);
    m.wire?.release();
    m.release();
    if (m.trace !== null && waiting.ends(m.trace)) engine.observer.traced?.(m.trace);
  }
  // A job has no current link, so name the source explicitly for backpressure to apply to it.
  if (engine.scheduler.current === null) flushInSteps(engine, source, [...links]);
}

/** Copies the message, because the parser reuses its view and buffer. */
function copyOf(m: Message, engine: RoutingHost): Message {
  const copy = Object.assign(new Message(), m, {
    slab: null,
    requester: requesterOf(engine.scheduler.current),
  });
  copy.own(engine.output.pool);
  if (m.wire !== null) copy.wire = copyOf(m.wire, engine);
  return copy;
}
