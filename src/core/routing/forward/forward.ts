/**
 * HOT PATH (bench rows over leaf links and routes). Sends a message to other servers, one copy
 * each. The steps for one link, each of which can stop the message:
 *
 *     forwardUnlessEcho > forwardIfLineFits > the `send` of the link's kind
 */
import { MIN_SLICE_SIZE } from "../../protocol/frame-builder.ts";
import type { Match, QueueGroup } from "../../model/account/match.ts";
import type { Batch } from "../../model/flow/outbox.ts";
import type { ServerKind } from "../../model/link/kinds.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import type { Message } from "../../model/message.ts";
import { countOut, LINE_ROOM, MAX_RANGES } from "../deliver/deliver-one.ts";
import type { ChosenGroups, Forwarder, ClusterRouting, RoutingHost } from "../host.ts";
import { longestLine, USUAL_LINE } from "../../runtime/output/server-limits.ts";
import { hasLongLine } from "./server-frame.ts";
import { canShareLeafFrame, TO_LEAF, writeLmsg } from "./to-leaf.ts";

/** A switch, because a lookup by name is slower once a message goes to links of two kinds. */
function forwarderOf({ clustering }: RoutingHost, { kind }: Link): Forwarder {
  switch (kind.name as ServerKind) {
    case "leaf":
      return TO_LEAF;
    case "route":
      return (clustering as ClusterRouting).toRoute;
    case "gateway":
      return (clustering as ClusterRouting).toGateway;
  }
}

/** Sends `m` to each server with plain interest. Returns how many got it. */
export function forwardToServers(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
): number {
  const { servers, leafBatch } = match.result;
  if (
    leafBatch !== null &&
    m.size < MIN_SLICE_SIZE &&
    m.trace === null &&
    !engine.options.trace &&
    canShareLeafFrame(source, m, servers)
  ) {
    return forwardSharedFrame(engine, source, m, match, leafBatch);
  }
  let delivered = 0;
  for (let i = 0; i < servers.length; i++) {
    const { link } = servers[i] as Subscription;
    delivered += forwardUnlessEcho(engine, source, m, match, link, null);
  }
  return delivered;
}

/** Encodes the frame once into `batch`, which the outboxes of all leaf links refer to. */
function forwardSharedFrame(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
  batch: Batch,
): number {
  const { servers } = match.result;
  let alone = 0;
  let shared = 0;
  for (let i = 0; i < servers.length; i++) {
    const { link } = servers[i] as Subscription;
    if (link === source || link.state !== "active") continue;
    const isScattered = link.out.tail !== batch && link.out.chunks >= MAX_RANGES;
    // Output that has to wait gets its own copy, so that it does not pin the shared buffer.
    if (isScattered || link.paced?.isHeld === true || link.paced?.shaper !== null) {
      alone += forwardUnlessEcho(engine, source, m, match, link, null);
      continue;
    }
    shared++;
    if (link.out.tail !== batch) link.out.follow(batch);
    link.leaf?.costsOut.count(m, engine.now);
    countOut(engine, link, m.size);
  }
  if (shared > 0) {
    if (batch.length === 0) engine.output.openBatch(batch);
    const target = batch.reserve(m.frameEnd - m.subjectStart + LINE_ROOM);
    batch.length = writeLmsg(target, batch.length, m, null, m.frameEnd);
  }
  return shared + alone;
}

/** Whether a queue group may choose `sub`, a member behind another server. */
export function mayChoose(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  sub: Subscription,
): boolean {
  return (
    !forwarderOf(engine, sub.link).isEcho(source, m, sub.link) && mayPassTo(engine, source, m, sub)
  );
}

/** The same without the echo rule, for a message that a queue group has to pass on. */
export function mayPassTo(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  sub: Subscription,
): boolean {
  const { link } = sub;
  if (link.state !== "active" || sub.closed) return false;
  return forwarderOf(engine, link).permitsMember(engine, source, m, sub);
}

/** Sends one copy over a link, which may belong to an account that imports the message. */
export function forwardUnlessEcho(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
  link: Link,
  groups: ChosenGroups,
): number {
  if (link.state !== "active") return 0;
  // The usual case, whose line always fits, has call sites of its own so that V8 can inline them.
  if (link.leaf !== null && groups === null && !hasLongLine(m))
    return TO_LEAF.isEcho(source, m, link) ? 0 : TO_LEAF.send(engine, source, m, match, link, null);
  if (forwarderOf(engine, link).isEcho(source, m, link)) return 0;
  return forwardIfLineFits(engine, source, m, match, link, groups);
}

/** A peer closes the link at a control line that is too long, so such a line is never sent. */
export function forwardIfLineFits(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
  link: Link,
  groups: ChosenGroups,
): number {
  if (groups !== null || hasLongLine(m)) {
    const kept = groupsThatFit(engine, source, m, link, groups ?? []);
    if (kept === null) return 0;
    groups = kept.length === 0 ? null : kept;
  }
  return forwarderOf(engine, link).send(engine, source, m, match, link, groups);
}

/**
 * The groups whose names fit into the control line, shortest first. Null if subject and reply
 * alone are too long, which imports and mappings can cause.
 */
function groupsThatFit(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  link: Link,
  groups: readonly QueueGroup[],
): readonly QueueGroup[] | null {
  // Only this server may have a small limit, and its peers' groups must still get their messages.
  const limit = Math.max(USUAL_LINE * link.kind.controlLines, longestLine(engine, link));
  const { account } = groups[0]?.subs[0] ?? groups[0]?.gateways[0] ?? source ?? link;
  const prefix = forwarderOf(engine, link).prefixLength(source, account);
  let room =
    limit - LINE_ROOM - prefix - (m.subjectEnd - m.subjectStart) - (m.replyEnd - m.replyStart);
  let needed = 0;
  for (const { name } of groups) needed += name.length + 1;
  if (needed <= room) return groups;
  engine.limits.report("server_line", account.name);
  if (room < 0) return null;
  return groups
    .toSorted((a, b) => a.name.length - b.name.length)
    .filter(({ name }) => (room -= name.length + 1) >= 0);
}
