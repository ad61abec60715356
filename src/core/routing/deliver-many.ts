/**
 * One message to thousands of subscriptions that share no frame, such as all those of one client. They get it in turns,
 * and nothing more is taken from who sent it until all of them have it: its messages keep their order.
 */
import type { Work } from "../contract/work.ts";
import { KIND_CLIENT } from "../model/kinds.ts";
import { askerOf, type Link, type Subscription } from "../model/link.ts";
import { Message } from "../model/message.ts";
import { flushInTurns } from "../output/flush.ts";
import { deliverTraced } from "./deliver-traced.ts";
import type { RoutingHost } from "./host.ts";
import { sendOwed } from "./owed.ts";
import { FRAMES_AT_ONCE, type MatchResult } from "../model/match.ts";

const STEP = 256;
/** Each of these is a system call once the turn ends. */
const LINKS_IN_STEP = 32;

/** The plain subscriptions of clients and of the server itself. A traced message shares no frames. */
export function deliverPlainTraced(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  { singles, fans }: MatchResult,
): number {
  const subs = singles.concat(...fans.map((fan) => fan.subs));
  if (subs.length > FRAMES_AT_ONCE && source === engine.output.current && source !== null)
    return deliverInTurns(engine, source, m, subs);
  let delivered = 0;
  for (const sub of subs) delivered += deliverTraced(engine, source, m, sub, "");
  return delivered;
}

/** Returns how many get it, about. */
export function deliverInTurns(
  engine: RoutingHost,
  source: Link,
  m: Message,
  subs: readonly Subscription[],
): number {
  let delivered = 0;
  const later: Subscription[] = [];
  for (const sub of subs) {
    if (!mayWait(sub)) delivered += deliverTraced(engine, source, m, sub, "");
    // What came in through a service import is no part of a stream.
    else if (sub.receiver === null || !m.isOfService) later.push(sub);
  }
  if (later.some((sub) => !sub.closed && (sub.link !== source || source.echo)))
    delivered += later.length;
  m.trace?.goOn();
  engine.output.chores.addFor(source, copies(engine, source, copyOf(m, engine), later));
  return delivered;
}

/** Who gets the message in the end, in this account or in one that imports it. */
function receiverOf(sub: Subscription): Link {
  return (sub.receiver?.target ?? sub).link;
}

/** Another server gets one copy for all behind it, and a service must know who is asking: both get theirs at once. */
function mayWait(sub: Subscription): boolean {
  return receiverOf(sub).kind === KIND_CLIENT;
}

function* copies(
  engine: RoutingHost,
  source: Link,
  m: Message,
  subs: readonly Subscription[],
): Work {
  const links = new Set<Link>();
  const { dirtyLinks } = engine.output;
  const { owed } = engine.router;
  let most = dirtyLinks.length + LINKS_IN_STEP;
  try {
    for (const [i, sub] of subs.entries()) {
      deliverTraced(engine, source, m, sub, "");
      links.add(receiverOf(sub));
      if (i % STEP > 0 && dirtyLinks.length < most) continue;
      sendOwed(owed, source, m);
      yield;
      most = dirtyLinks.length + LINKS_IN_STEP;
    }
  } finally {
    sendOwed(owed, source, m);
    m.wire?.release();
    m.release();
  }
  if (m.trace?.end() === true) engine.observer.traced?.(m.trace);
  // Turns are nobody's input: without this the source would not wait for slow receivers.
  if (engine.output.current === null) flushInTurns(engine, source, [...links]);
}

/** What is parsed next overwrites the message at hand. */
function copyOf(m: Message, engine: RoutingHost): Message {
  const copy = Object.assign(new Message(), m, {
    slab: null,
    asker: askerOf(engine.output.current),
  });
  copy.own(engine.output.pool);
  if (m.wire !== null) copy.wire = copyOf(m.wire, engine);
  return copy;
}
