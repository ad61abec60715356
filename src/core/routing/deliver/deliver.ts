/**
 * HOT PATH (every delivery row of the bench). From a message and what its subject leads to, to bytes in
 * outboxes. Nothing is written to a transport here: the engine flushes once per read chunk.
 *
 * Order of work: plain subscribers, then queue groups (one member each, local ones first), then leaf links,
 * each with at most one copy, whatever the number of subscriptions behind it.
 */
import {
  type Fan,
  FRAMES_AT_ONCE,
  type Match,
  type MatchResult,
  type QueueGroup,
} from "../../model/account/match.ts";
import type { RoutingHost } from "../host.ts";
import { admits } from "../../runtime/output/leaf-backpressure.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import type { Slab } from "../../bytes/pool.ts";
import { type Batch, copyBytes } from "../../model/flow/outbox.ts";
import { traceDelivery } from "../../runtime/log/protocol-trace.ts";
import type { LeafState } from "../../model/link/leaf-state.ts";
import { type Message, subjectOf } from "../../model/message.ts";
import { effort } from "../../contract/effort.ts";
import { isEcho } from "../forward/to-leaf.ts";
import { filtered } from "../forward/link-filter.ts";
import { enterForPeer } from "../rewrite/leaf-identity.ts";
import { sendOwed } from "./deferred-copies.ts";
import { permits } from "../forward/export-permissions.ts";
import { stripped } from "./deliver-checked.ts";
import {
  appendPayload,
  countOut,
  deliverToSub,
  LINE_ROOM,
  mayBeReserved,
  MSG_AND_BLANK,
  SLICE_MIN,
  UPPER_H,
  writeHead,
  writeRest,
} from "./deliver-one.ts";
import { deliverTracedToServer } from "../trace/deliver-traced.ts";
import { deliverSinglesInTurns, deliverPlainTraced } from "./deliver-many.ts";
import { frameToRoute } from "../forward/to-route.ts";
import { chooseMember } from "./queue-group.ts";
import { fitting, hasLongLine, writeArguments } from "../forward/server-frame.ts";

const UPPER_L = 76;
/** `LMSG `, which a frame has besides its subject and the rest. */
const LMSG_ROOM = 5;

/**
 * A receiver whose outbox is made of so many ranges (a chunk with messages of many subjects) shares no further
 * batch: each would be a buffer of its own, and a range of it, for a few bytes.
 */
const RANGES_MAX = 64;

/** So many receivers of one message are worth a look at the clock, also if none may have it. */
const MANY = 256;
/** So many take about a millisecond. */
const VERY_MANY = 16_384;
/** Among so many names of queue groups each is looked for one by one. */
const FEW_NAMES = 16;

/** Delivers `m` to everyone in `match`. Returns how many got it (a leaf link counts once). */
export function deliver(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
): number {
  const result = match.result;
  const isWide = result.singles.length + result.queues.length + result.leaves.length > MANY;
  if (isWide || hasLongLine(m)) m.subjectText = subjectOf(m);
  (m.wire ?? m).crossings = 0;
  let delivered = 0;
  if (m.trace === null) {
    const { singles, fans } = result;
    if (singles.length > FRAMES_AT_ONCE && source === engine.scheduler.current && source !== null) {
      delivered = deliverSinglesInTurns(engine, source, m, singles);
    } else {
      for (let i = 0; i < singles.length; i++)
        delivered += deliverToSub(engine, source, m, singles[i] as Subscription, "");
    }
    for (let i = 0; i < fans.length; i++)
      delivered += deliverToFan(engine, source, m, fans[i] as Fan);
  } else delivered = deliverPlainTraced(engine, source, m, result);
  if (result.queues.length > 0) delivered += deliverToQueues(engine, source, m, match);
  else if (result.leaves.length > 0) delivered += deliverToLeaves(engine, source, m, match);
  m.subjectText = null;
  // Of a queue group one member is asked, unless they refuse.
  const askedMany = isWide || delivered > MANY || (delivered === 0 && result.count > VERY_MANY);
  if (askedMany && source !== null) lookAtTurn(engine, source, result);
  const { owed } = engine.router;
  return owed.length === 0 ? delivered : delivered + sendOwed(owed, source, m);
}

/** The parser looks after so many operations, of which this one may have cost as much as thousands. */
function lookAtTurn(
  { world, now, scheduler }: RoutingHost,
  source: Link,
  { count }: MatchResult,
): void {
  const isOver = world.isTurnOver?.(now) === true;
  if (isOver) source.parse.rests = true;
  // Its link waits where most copies are made later.
  const isLong = isOver
    ? count > FRAMES_AT_ONCE
    : count > VERY_MANY && !scheduler.deferredInput.has(source);
  if (isLong) scheduler.deferredInput.slowDown(source);
}

/** One encoded frame for all subscribers of a fan, or one each where that cannot be. */
function deliverToFan(engine: RoutingHost, source: Link | null, m: Message, fan: Fan): number {
  const subs = fan.subs;
  if (m.size >= SLICE_MIN || (m.headerEnd !== 0 && !fan.headers) || engine.options.trace) {
    // A large payload is kept once, for all of them.
    if (!m.owned && m.size >= SLICE_MIN) m.own(engine.output.pool);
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
      // What is appended to the batch from now on is not for it.
      if (link.out.tail === batch) link.out.settle();
      continue;
    }
    if (link.out.tail !== batch) {
      if (link.out.chunks >= RANGES_MAX) {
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
  let behindLeaves: Map<Link, QueueGroup[]> | null = null;
  for (let i = 0; i < groups.length; i++) {
    const group = groups[i] as QueueGroup;
    if (names !== null && !(many?.has(group.name) ?? names.includes(group.name))) continue;
    const sub = chooseMember(engine, source, m, group);
    if (sub === null) continue;
    if (!sub.link.kind.isServer) {
      delivered++;
      continue;
    }
    behindLeaves ??= new Map();
    const list = behindLeaves.get(sub.link);
    if (list === undefined) behindLeaves.set(sub.link, [group]);
    else list.push(group);
  }
  if (behindLeaves === null) return delivered + deliverToLeaves(engine, source, m, match);
  for (const sub of match.result.leaves) {
    if (!behindLeaves.has(sub.link))
      delivered += deliverToLeaf(engine, source, m, match, sub.link, null);
  }
  for (const [link, list] of behindLeaves) {
    delivered += deliverToServer(engine, source, m, match, link, list);
  }
  return delivered;
}

function deliverToLeaves(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
): number {
  const { leaves, leafBatch } = match.result;
  let delivered = 0;
  let shared = 0;
  const share =
    leafBatch !== null &&
    m.size < SLICE_MIN &&
    m.trace === null &&
    !engine.options.trace &&
    canShare(source, m, leaves);
  for (let i = 0; i < leaves.length; i++) {
    const link = (leaves[i] as Subscription).link;
    if (!share) {
      delivered += deliverToLeaf(engine, source, m, match, link, null);
      continue;
    }
    if (link === source || link.state !== "active") continue;
    // What has to wait does not keep the others' buffer.
    const isScattered = link.out.tail !== leafBatch && link.out.chunks >= RANGES_MAX;
    if (isScattered || link.paced?.isHeld === true) {
      delivered += deliverToLeaf(engine, source, m, match, link, null);
      continue;
    }
    shared++;
    if (link.out.tail !== leafBatch) link.out.follow(leafBatch);
    countOut(engine, link, m.size);
    delivered++;
  }
  if (shared > 0) {
    const batch = leafBatch as Batch;
    if (batch.length === 0) engine.output.openBatch(batch);
    const target = batch.reserve(m.frameEnd - m.subjectStart + LINE_ROOM);
    batch.length = writeLmsg(target, batch.length, m, null, m.frameEnd);
  }
  return delivered;
}

/** All of them take the same bytes: headers, no filters, no cluster or state that sets one apart. */
function canShare(source: Link | null, m: Message, leaves: readonly Subscription[]): boolean {
  if (mayBeReserved(m) || hasLongLine(m)) return false;
  // A request's header may name the requester, whose account has another name behind each hub.
  const named = m.headerEnd !== 0 && m.replyEnd !== 0;
  for (let i = 0; i < leaves.length; i++) {
    const link = (leaves[i] as Subscription).link;
    const leaf = link.leaf;
    if (leaf === null || !link.headers || link.checksDelivery || leaf.untold !== null) return false;
    if (link !== source && isEcho(source, m, link)) return false;
    if (named && leaf.solicited) return false;
  }
  return true;
}

/**
 * One copy over a leaf link, naming the queue groups that were chosen behind it. The link may be of another
 * account than the message, one that imports it.
 */
export function deliverToLeaf(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
  link: Link,
  groups: readonly QueueGroup[] | null,
): number {
  if (link.state !== "active" || isEcho(source, m, link)) return 0;
  return deliverToServer(engine, source, m, match, link, groups);
}

/** The same for a link that was found to be right for the message. */
function deliverToServer(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
  link: Link,
  groups: readonly QueueGroup[] | null,
): number {
  if (groups !== null || hasLongLine(m)) {
    const kept = fitting(engine, source, m, link, groups ?? []);
    if (kept === null) return 0;
    groups = kept.length === 0 ? null : kept;
  }
  const leaf = link.leaf;
  if (leaf === null) return deliverToRoute(engine, source, m, match, link, groups);
  if (leaf.filter !== null) return sendFiltered(engine, m, match, link, groups);
  if (m.headerEnd !== 0 && m.replyEnd !== 0 && leaf.solicited && leaf.remoteAccount !== "") {
    const renamed = enterForPeer(engine, m);
    if (renamed !== null) {
      const delivered = sendToLeaf(engine, renamed, match, link, groups);
      engine.router.rewriter.leave();
      return delivered;
    }
  }
  return sendToLeaf(engine, m, match, link, groups);
}

/** Another member of the cluster. All subscriptions of a result are of one account: that of the message. */
function deliverToRoute(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
  link: Link,
  groups: readonly QueueGroup[] | null,
): number {
  const [sub] = groups?.[0]?.subs ?? match.result.leaves;
  if (sub === undefined) return 0;
  if (m.trace === null) return frameToRoute(engine, source, m, sub.account, link, groups);
  return deliverTracedToServer(engine, link, m, (view) =>
    frameToRoute(engine, source, view, sub.account, link, groups),
  );
}

/** What filters of permissions said of the old subject does not hold for another one. */
function sendFiltered(
  engine: RoutingHost,
  m: Message,
  match: Match,
  link: Link,
  groups: readonly QueueGroup[] | null,
): number {
  return filtered(engine, link, m, "out", (view) =>
    sendToLeaf(engine, view, view === m ? match : match.result.shared, link, groups),
  );
}

function sendToLeaf(
  engine: RoutingHost,
  m: Message,
  match: Match,
  link: Link,
  groups: readonly QueueGroup[] | null,
): number {
  if (m.trace !== null) return traceToLeaf(engine, m, match, link, groups);
  return frameToLeaf(engine, m, match, link, groups);
}

/** Apart from `sendToLeaf`, where the closure would cost every message a context of its own. */
function traceToLeaf(
  engine: RoutingHost,
  m: Message,
  match: Match,
  link: Link,
  groups: readonly QueueGroup[] | null,
): number {
  return deliverTracedToServer(engine, link, m, (view) =>
    frameToLeaf(engine, view, match, link, groups),
  );
}

function frameToLeaf(
  engine: RoutingHost,
  m: Message,
  match: Match,
  link: Link,
  groups: readonly QueueGroup[] | null,
): number {
  const leaf = link.leaf as LeafState;
  if (leaf.untold !== null && !leaf.isToldAgain) engine.output.announcer.finish(link);
  let named = groups;
  if (link.checksDelivery || mayBeReserved(m)) {
    const kept = permits(engine, link, m, match, groups);
    if (kept === null) return 0;
    named = kept.length === 0 ? null : kept;
  }
  const out = link.out;
  // Dropped, it counts as delivered: the receiver exists, and a 503 would say that it does not.
  if (
    link.paced?.isHeld === true &&
    !admits(engine, link, m.frameEnd - m.subjectStart + LMSG_ROOM, m.size)
  ) {
    return 1;
  }
  if (m.headerEnd !== 0 && !link.headers) {
    stripped(out, m, null, named);
  } else {
    const sliced = m.size >= SLICE_MIN;
    const end = sliced ? 0 : m.frameEnd;
    let room = (sliced ? m.payloadStart : m.frameEnd) - m.subjectStart + LINE_ROOM;
    if (named !== null) for (const group of named) room += group.name.length + 1;
    const target = out.reserve(room);
    out.advance(writeLmsg(target, out.position, m, named, end));
    if (sliced) {
      appendPayload(engine, out, m);
      if (link.paced !== null) link.paced.largeFrame = m.size;
    }
  }
  countOut(engine, link, m.size);
  if (engine.options.trace) traceDelivery(engine, link, m, null, named);
  return 1;
}

/** `LMSG` or `HMSG`, and what stands behind it. */
function writeLmsg(
  target: Slab,
  at: number,
  m: Message,
  groups: readonly QueueGroup[] | null,
  end: number,
): number {
  target.bytes[at] = m.headerEnd === 0 ? UPPER_L : UPPER_H;
  target.view.setInt32(at + 1, MSG_AND_BLANK, true);
  return writeArguments(target, at + 5, m, groups, end);
}
