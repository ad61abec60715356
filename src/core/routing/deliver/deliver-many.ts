/**
 * One message to thousands of subscriptions that share no frame, such as all those of one client. They get it in turns,
 * and nothing more is taken from who sent it until all of them have it: its messages keep their order.
 */
import type { Task } from "../../contract/task.ts";
import { askerOf, type Link, type Subscription } from "../../model/link/link.ts";
import { Message } from "../../model/message.ts";
import { TRACE_STEP_BYTES } from "../../model/message-trace.ts";
import { flushInTurns } from "../../runtime/output/flush.ts";
import { deliverTraced } from "../trace/deliver-traced.ts";
import type { RoutingHost } from "../host.ts";
import { sendOwed } from "./deferred-copies.ts";
import { receiverOf, type Receivers } from "./waiting-receivers.ts";
import { FRAMES_AT_ONCE, type MatchResult } from "../../model/account/match.ts";

const STEP = 256;
/** Each of these is a system call once the turn ends. */
const LINKS_IN_STEP = 32;
/** A message that waits, and its sender if that has closed. */
const WAITING_BYTES = 4096;

/** The plain subscriptions of clients and of the server itself. A traced message shares no frames. */
export function deliverPlainTraced(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  result: MatchResult,
): number {
  const { singles, fans } = result;
  const subs = (): Subscription[] => singles.concat(fans.flatMap((fan) => fan.subs));
  const count = fans.reduce((sum, fan) => sum + fan.subs.length, singles.length);
  if (count > FRAMES_AT_ONCE && source === engine.scheduler.current && source !== null)
    return deliverInTurns(engine, source, m, engine.router.waiting.of(result, subs));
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

export function deliverSinglesInTurns(
  engine: RoutingHost,
  source: Link,
  m: Message,
  singles: readonly Subscription[],
): number {
  return deliverInTurns(
    engine,
    source,
    m,
    engine.router.waiting.of(singles, () => singles),
  );
}

/** Returns how many get it, about. */
function deliverInTurns(
  engine: RoutingHost,
  source: Link,
  m: Message,
  receivers: Receivers,
): number {
  const { jobs } = engine.scheduler;
  const { waiting } = engine.router;
  const { now, later } = receivers;
  let delivered = deliverEach(engine, source, m, now);
  // An import and its receiver are a step each.
  const steps = m.trace === null ? 0 : 2 * later.length;
  const size = WAITING_BYTES + 2 * (m.frameEnd - m.subjectStart) + steps * TRACE_STEP_BYTES;
  // One message always may wait, however many get it.
  const isFirst = receivers.messages === 0 && !jobs.isBusy(source.account);
  if (!isFirst && !waiting.admits(receivers, size, source.account.name)) {
    const taking = later.filter((sub) => takes(sub, m));
    return delivered + deliverEach(engine, source, m, taking);
  }
  if (later.some((sub) => takes(sub, m) && !sub.closed && (sub.link !== source || source.echo)))
    delivered += later.length;
  m.trace?.goOn();
  const copy = copyOf(m, engine);
  waiting.enter(receivers, size);
  // A route speaks for other accounts too, and waits behind nobody.
  const line = source.kind.carriesManyAccounts ? [] : receivers.line;
  jobs.addInOrder(source, copies(engine, source, copy, receivers, size), line);
  return delivered;
}

/** What came in through a service import is no part of a stream. */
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
  const { owed, waiting } = engine.router;
  let most = dirtyLinks.length + LINKS_IN_STEP;
  try {
    for (const [i, sub] of receivers.later.entries()) {
      if (takes(sub, m)) deliverTraced(engine, source, m, sub, "");
      links.add(receiverOf(sub));
      if (i % STEP > 0 && dirtyLinks.length < most) continue;
      sendOwed(owed, source, m);
      yield;
      most = dirtyLinks.length + LINKS_IN_STEP;
    }
  } finally {
    waiting.leave(receivers, size);
    sendOwed(owed, source, m);
    m.wire?.release();
    m.release();
    if (m.trace !== null && waiting.ends(m.trace)) engine.observer.traced?.(m.trace);
  }
  // Turns are nobody's input: without this the source would not wait for slow receivers.
  if (engine.scheduler.current === null) flushInTurns(engine, source, [...links]);
}

/** What is parsed next overwrites the message at hand. */
function copyOf(m: Message, engine: RoutingHost): Message {
  const copy = Object.assign(new Message(), m, {
    slab: null,
    asker: askerOf(engine.scheduler.current),
  });
  copy.own(engine.output.pool);
  if (m.wire !== null) copy.wire = copyOf(m.wire, engine);
  return copy;
}
