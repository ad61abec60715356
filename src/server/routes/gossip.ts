/**
 * Tells the other members about each new route, so that they dial its server too. Dedicated routes
 * are announced one by one, and a pool by its first route.
 *
 * nats-server's gossip modes suppress news that another member should already have spread, which
 * avoids duplicate dials. That assumption fails while several members join at once. So suppressed
 * news is sent late instead of never, and a member that has the route by then ignores it.
 */
import {
  GOSSIP,
  type GossipMode,
  isOpen,
  type Link,
  type MemberInfo,
  type Millis,
  type RouteSpec,
} from "../../core/index.ts";
import { Timer } from "../../runtime/timer.ts";
import type { RoutesHost } from "./host.ts";

/** Suppressed news is collected for this long, while the usual dials complete. */
const LATE_DELAY: Millis = 2000;

export class Gossip {
  readonly #host: RoutesHost;
  readonly #late = new Map<Link, MemberInfo>();
  readonly #timer = new Timer(() => this.#host.drive(() => this.#sendLate()), { unref: true });

  constructor(host: RoutesHost) {
    this.#host = host;
  }

  /** Call it inside an engine call. */
  announce(link: Link, info: MemberInfo): void {
    const spec = link.route?.spec ?? null;
    const isFound = spec !== null && !spec.isExplicit;
    const isSuppressed =
      (isFound && spec.gossipMode !== GOSSIP.override) || info.gossipMode === GOSSIP.disabled;
    if (!isSuppressed) return this.#send(link, info);
    this.#late.set(link, info);
    if (!this.#timer.isSet) this.#timer.after(LATE_DELAY);
  }

  stop(): void {
    this.#timer.cancel();
  }

  #sendLate(): void {
    for (const [link, info] of this.#late) if (isOpen(link)) this.#send(link, info);
    this.#late.clear();
  }

  #send(link: Link, info: MemberInfo): void {
    const { cluster, protocols } = this.#host.engine;
    const spec = link.route?.spec ?? null;
    for (const member of cluster.members) {
      if (member.id === info.serverId || (info.account !== "" && member.isAlone)) continue;
      const to = member.dedicated.get(info.account) ?? member.pool.find((one) => one !== null);
      if (to != null) protocols.route.forwardInfo(to, info, modeFor(to, spec));
    }
  }
}

/** The gossip mode for a member. It may pass the news on only if a configured route is involved. */
function modeFor({ route }: Link, newcomer: RouteSpec | null): GossipMode {
  const isDialled = newcomer !== null;
  if (isDialled ? newcomer.isExplicit : route?.redial?.isExplicit === true) return GOSSIP.override;
  return isDialled ? GOSSIP.default : GOSSIP.disabled;
}
