/** The limits of one link: the least of what the server, its account and its user allow. */
import type { RegistryHost } from "./host.ts";
import { KIND_CLIENT } from "../model/link/kinds.ts";
import { isBeyond, leastOf, NO_LIMIT } from "../model/account/limit.ts";
import type { Link } from "../model/link/link.ts";

/** As in nats-server, what a client sends on in the meantime is still answered. */
const OVERFULL_GRACE = 20;

/** Sets them anew; after a link was bound, and whenever one of the three changed. */
export function applyLimits(engine: RegistryHost, link: Link): void {
  const { options } = engine;
  const user = link.user?.limits;
  const account = link.account.limits;
  link.maxPayload = leastOf(options.maxPayload, user?.maxPayload ?? NO_LIMIT, account.maxPayload);
  link.maxSubscriptions = leastOf(
    serverSubscriptions(options.maxSubscriptions),
    user?.maxSubscriptions ?? NO_LIMIT,
    account.maxSubscriptions,
  );
}

/** A client that may not subscribe (any more) is closed a little later; so is a leaf node that may have none, or has too many. */
export function endOverfull(engine: RegistryHost, link: Link): void {
  const isOverfull =
    link.kind === KIND_CLIENT
      ? hasAllSubscriptions(link)
      : link.leaf?.solicited === false && isBeyond(link.maxSubscriptions, link.subs?.size || 1);
  if (!isOverfull) return;
  link.deadlines.overfull = engine.now + OVERFULL_GRACE;
  link.deadlines.schedule();
}

/** `max_subscriptions` knows no "none at all": 0 stands for unlimited there, and for nothing elsewhere. */
export function serverSubscriptions(configured: number): number {
  return configured === 0 ? NO_LIMIT : configured;
}

export function hasAllSubscriptions(link: Link): boolean {
  return isBeyond(link.maxSubscriptions, (link.subs?.size ?? 0) + 1);
}
