/**
 * HOT PATH (queue group benchmarks). Chooses the member of a queue group that gets a message.
 *
 * Clients of this server and of other cluster members are chosen at random by weight. Members
 * behind leaf links are tried only if none of those takes the message. Any member without a backlog
 * is preferred to one with a backlog.
 */
import type { QueueGroup } from "../../model/account/match.ts";
import type { RoutingHost } from "../host.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import { type Message, subjectOf } from "../../model/message.ts";
import { deliverToSub } from "./deliver-one.ts";
import { deliverTraced } from "../trace/deliver-traced.ts";
import { effort } from "../../contract/effort.ts";
import { mayChoose, mayPassTo } from "../forward/forward.ts";

const FEW_TRIES = 4;

/**
 * Chooses a member. A local one gets the message here; for one behind another server, the caller
 * forwards it. Returns null if no member takes it.
 */
export function chooseMember(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  group: QueueGroup,
): Subscription | null {
  const { subs, near } = group;
  return (
    tryMembers(engine, source, m, group, 0, near, false) ??
    tryMembers(engine, source, m, group, near, subs.length, false) ??
    tryFull(engine, source, m, group) ??
    (source !== null && source.route !== null ? passOn(engine, source, m, group) : null) ??
    engine.clustering?.nearestGateway(source, m, group) ??
    null
  );
}

function tryFull(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  group: QueueGroup,
): Subscription | null {
  const { subs, near } = group;
  return (
    tryMembers(engine, source, m, group, 0, near, true) ??
    tryMembers(engine, source, m, group, near, subs.length, true)
  );
}

/**
 * Tries the members in `[from, to)` whose `link.full` equals `full`, from a weighted random start.
 */
function tryMembers(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  group: QueueGroup,
  from: number,
  to: number,
  full: boolean,
): Subscription | null {
  const { subs } = group;
  const count = to - from;
  let start = 0;
  if (count > 1) {
    const weight = to === group.near ? group.nearWeight : group.weight - group.nearWeight;
    let point = engine.world.random() * weight;
    // Usually every weight is 1, which avoids a scan over thousands of members.
    if (weight === count) start = Math.floor(point);
    else
      while (start < count - 1 && (point -= (subs[from + start] as Subscription).weight) >= 0)
        start++;
  }
  for (let i = 0; i < count; i++) {
    const sub = subs[from + ((start + i) % count)] as Subscription;
    if (i === FEW_TRIES) expectMany(m, count);
    if (sub.link.full !== full) continue;
    if (sub.link.kind.isServer) {
      if (mayChoose(engine, source, m, sub)) return sub;
      continue;
    }
    const took =
      m.trace === null
        ? deliverToSub(engine, source, m, sub, group.name)
        : deliverTraced(engine, source, m, sub, group.name);
    if (took === 1) return sub;
  }
  return null;
}

/**
 * Prepares for a long search after the first members refused: caches the subject, counts the work.
 */
function expectMany(m: Message, count: number): void {
  m.subjectText = subjectOf(m);
  effort.steps += count;
}

/**
 * Reroutes a message that a cluster member sent for a queue group whose last local member has just
 * left. The message goes to a member on another server, possibly the sender, after the line that
 * withdraws the interest. While a local member is still announced, it is not rerouted, since other
 * servers would return it.
 */
function passOn(
  engine: RoutingHost,
  source: Link,
  m: Message,
  { subs }: QueueGroup,
): Subscription | null {
  const origin = source.route?.origin;
  const isElsewhere = ({ link: { route, leaf } }: Subscription): boolean =>
    route !== null || leaf?.isSpoke === true;
  for (const sub of subs) {
    // A revoked subscription is removed when it refuses the message, so it does not count.
    if (isElsewhere(sub) || (sub.closed && sub.counted === 0)) continue;
    if (origin === "" || sub.link.leaf?.remoteCluster !== origin) return null;
  }
  const others = subs.filter((sub) => isElsewhere(sub) && mayPassTo(engine, source, m, sub));
  // Prefer a server without plain subscribers, which would get the message a second time.
  const had = others[0]?.account.resolve(m).result.servers ?? [];
  const isNew = ({ link }: Subscription): boolean => !had.some((sub) => sub.link === link);
  return others.find(isNew) ?? others[0] ?? null;
}
