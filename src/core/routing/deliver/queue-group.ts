/**
 * HOT PATH (bench row 4:4 and all queue groups). One member of a queue group gets a message.
 *
 * Our own clients and those of the other members of the cluster share by weight. Members behind leaf links, ours or
 * another member's, are asked only if none of those takes the message. A member with room is preferred over one with a
 * backlog, wherever it is.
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
 * Delivers to a local member and returns it, or returns the member behind another server that must get it (not
 * yet delivered), or null.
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
    (source !== null && source.route !== null ? passOn(engine, source, m, group) : null)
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

/** Looks at the members from `from` to `to` that are `full`, or at those that are not, from one drawn by weight on. */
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
    // Mostly each member counts once, and there may be thousands.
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

/** The first members did not take it, and none of the others may. */
function expectMany(m: Message, count: number): void {
  m.subjectText = subjectOf(m);
  effort.steps += count;
}

/**
 * Another member of the cluster chose this server for a group whose last member here has left in the meantime: the
 * message goes on to one elsewhere, or back, behind the line that takes the interest back. While some member here is
 * known to others they would only return the message.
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
    // One that is revoked leaves as it refuses the message.
    if (isElsewhere(sub) || (sub.closed && sub.counted === 0)) continue;
    if (origin === "" || sub.link.leaf?.remoteCluster !== origin) return null;
  }
  const others = subs.filter((sub) => isElsewhere(sub) && mayPassTo(engine, source, m, sub));
  // A server with plain subscribers has given them the message already, and cannot tell that it is the same.
  const had = others[0]?.account.resolve(m).result.servers ?? [];
  const isNew = ({ link }: Subscription): boolean => !had.some((sub) => sub.link === link);
  return others.find(isNew) ?? others[0] ?? null;
}
