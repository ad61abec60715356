/** Computes a link's limits: the lowest of the server's, the account's and the user's. */
import type { RegistryHost } from "./host.ts";
import { KIND_CLIENT } from "../model/link/kinds.ts";
import { isBeyond, leastOf, NO_LIMIT } from "../model/account/limit.ts";
import type { Link } from "../model/link/link.ts";

/**
 * The milliseconds until such a link is closed. As in nats-server, its input is handled until then.
 */
const OVERFULL_GRACE = 20;

/**
 * Recomputes the limits. Call it after binding a link and whenever one of the three sources
 * changes.
 */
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

/**
 * Schedules the close of a client that may add no subscription, or of a leaf node that may have
 * none or has too many.
 */
export function endOverfull(engine: RegistryHost, link: Link): void {
  const isOverfull =
    link.kind === KIND_CLIENT
      ? hasAllSubscriptions(link)
      : link.leaf?.solicited === false && isBeyond(link.maxSubscriptions, link.subs?.size || 1);
  if (!isOverfull) return;
  link.deadlines.overfull = engine.now + OVERFULL_GRACE;
  link.deadlines.schedule();
}

/** The server's `max_subscriptions` uses 0 for unlimited; for accounts and users, 0 allows none. */
export function serverSubscriptions(configured: number): number {
  return configured === 0 ? NO_LIMIT : configured;
}

export function hasAllSubscriptions(link: Link): boolean {
  return isBeyond(link.maxSubscriptions, (link.subs?.size ?? 0) + 1);
}
