/**
 * HOT PATH (every delivery row of the bench). Appends a message to the outboxes of its receivers.
 * Nothing is written to a transport here: the engine flushes once per read chunk.
 *
 * Plain subscribers come first, then one member of each queue group, then other servers
 * (`forward/forward.ts`), which get one copy however many subscriptions are behind them.
 */
import { MIN_SLICE_SIZE } from "../../protocol/frame-builder.ts";
import { copyBytes } from "../../bytes/put.ts";
import {
  type Fan,
  MAX_FRAMES_AT_ONCE,
  type Match,
  type MatchResult,
  type QueueGroup,
} from "../../model/account/match.ts";
import type { RoutingHost } from "../host.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import { type Message, subjectOf } from "../../model/message.ts";
import { effort } from "../../contract/effort.ts";
import { sendDeferredCopies } from "./deferred-copies.ts";
import { deliverToSub, LINE_ROOM, MAX_RANGES, writeHead, writeRest } from "./deliver-one.ts";
import { deliverSinglesInSteps, deliverPlainTraced } from "./deliver-many.ts";
import { chooseMember } from "./queue-group.ts";
import { hasLongLine } from "../forward/server-frame.ts";
import { forwardIfLineFits, forwardToServers, forwardUnlessEcho } from "../forward/forward.ts";

/** After a message with more receivers than this, even denied ones, the time slice is checked. */
const MANY = 256;
/** A codec converts a longer header only once for all receivers. */
const LONG_HEADER = 4096;
/** Delivering to this many receivers takes about a millisecond. */
const VERY_MANY = 16_384;
/** Up to this many queue group names are searched linearly; more go into a set. */
const FEW_NAMES = 16;

/** Delivers `m` to everyone in `match`. Returns how many got it (a server counts once). */
export function deliver(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
): number {
  const result = match.result;
  const isWide = result.singles.length + result.queues.length + result.servers.length > MANY;
  if (isWide || hasLongLine(m) || m.headerLength > LONG_HEADER) {
    m.subjectText = subjectOf(m);
    m.fanOut = {};
  }
  (m.wire ?? m).crossings = 0;
  let delivered = 0;
  if (m.trace === null) {
    const { singles, fans } = result;
    if (
      singles.length > MAX_FRAMES_AT_ONCE &&
      source === engine.scheduler.current &&
      source !== null
    ) {
      delivered = deliverSinglesInSteps(engine, source, m, singles);
    } else {
      for (let i = 0; i < singles.length; i++)
        delivered += deliverToSub(engine, source, m, singles[i] as Subscription, "");
    }
    for (let i = 0; i < fans.length; i++)
      delivered += deliverToFan(engine, source, m, fans[i] as Fan);
  } else delivered = deliverPlainTraced(engine, source, m, result);
  if (result.queues.length > 0) delivered += deliverToQueues(engine, source, m, match);
  else if (result.servers.length > 0) delivered += forwardToServers(engine, source, m, match);
  m.subjectText = m.fanOut = null;
  // A queue group normally costs one check, but costs one per member if all of them refuse.
  const askedMany = isWide || delivered > MANY || (delivered === 0 && result.count > VERY_MANY);
  if (askedMany && source !== null) checkTimeSlice(engine, source, result);
  const { deferredCopies } = engine.router;
  return deferredCopies.length === 0
    ? delivered
    : delivered + sendDeferredCopies(deferredCopies, source, m);
}

/**
 * Checks the time slice after a large fan-out. The parser checks only every so many operations, and
 * this one may have cost as much as thousands.
 */
function checkTimeSlice(
  { world, now, scheduler }: RoutingHost,
  source: Link,
  { count }: MatchResult,
): void {
  const isOver = world.isTurnOver?.(now) === true;
  if (isOver) source.parse.isDeferred = true;
  // A link whose copies are mostly made by a job is already waiting, and is not slowed down again.
  const isLong = isOver
    ? count > MAX_FRAMES_AT_ONCE
    : count > VERY_MANY && !scheduler.deferredInput.has(source);
  if (isLong) scheduler.deferredInput.slowDown(source);
}

/** Encodes one frame for all subscribers of a fan, or one each if they cannot share it. */
function deliverToFan(engine: RoutingHost, source: Link | null, m: Message, fan: Fan): number {
  const subs = fan.subs;
  if (m.size >= MIN_SLICE_SIZE || (m.headerEnd !== 0 && !fan.headers) || engine.options.trace) {
    // A large payload is kept once, for all of them.
    if (!m.owned && m.size >= MIN_SLICE_SIZE) m.own(engine.output.pool);
    let delivered = 0;
    for (let i = 0; i < subs.length; i++) {
      delivered += deliverToSub(engine, source, m, subs[i] as Subscription, "");
    }
    return delivered;
  }
  const batch = fan.batch;
  let delivered = 0;
  let alone = 0;
  for (let i = 0; i < subs.length; i++) {
    const sub = subs[i] as Subscription;
    const link = sub.link;
    if (sub.closed) continue;
    if (
      (link === source && !link.echo) ||
      (link.full && engine.output.stalls.skips(source, link))
    ) {
      // Detach the outbox from the batch, so that it does not include the frames that follow.
      if (link.out.tail === batch) link.out.settle();
      continue;
    }
    if (link.out.tail !== batch) {
      if (link.out.chunks >= MAX_RANGES) {
        alone += deliverToSub(engine, source, m, sub, "");
        continue;
      }
      link.out.follow(batch);
    }
    sub.delivered++;
    link.outMsgs++;
    link.outBytes += m.size;
    if (!link.dirty) engine.output.markDirty(link);
    delivered++;
  }
  if (delivered === 0) return alone;
  if (batch.length === 0) engine.output.openBatch(batch);
  const sidPart = (subs[0] as Subscription).sidPart;
  const target = batch.reserve(m.frameEnd - m.subjectStart + sidPart.length + LINE_ROOM);
  const at = writeHead(target, batch.length, m, sidPart);
  batch.length =
    m.restStart >= 0
      ? copyBytes(target, at, m, m.restStart, m.frameEnd)
      : writeRest(target, at, m, m.frameEnd);
  return delivered + alone;
}

function deliverToQueues(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
): number {
  const groups = match.result.queues;
  const names = m.queues;
  const many = names !== null && names.length > FEW_NAMES ? new Set(names) : null;
  effort.steps += groups.length * (1 + (names?.length ?? 0));
  let delivered = 0;
  let behindServers: Map<Link, QueueGroup[]> | null = null;
  for (let i = 0; i < groups.length; i++) {
    const group = groups[i] as QueueGroup;
    if (names !== null && !(many?.has(group.name) ?? names.includes(group.name))) continue;
    const sub = chooseMember(engine, source, m, group);
    if (sub === null) continue;
    if (!sub.link.kind.isServer) {
      delivered++;
      continue;
    }
    behindServers ??= new Map();
    const list = behindServers.get(sub.link);
    if (list === undefined) behindServers.set(sub.link, [group]);
    else list.push(group);
  }
  if (behindServers === null) return delivered + forwardToServers(engine, source, m, match);
  for (const sub of match.result.servers) {
    if (!behindServers.has(sub.link))
      delivered += forwardUnlessEcho(engine, source, m, match, sub.link, null);
  }
  for (const [link, list] of behindServers) {
    delivered += forwardIfLineFits(engine, source, m, match, link, list);
  }
  return delivered;
}
