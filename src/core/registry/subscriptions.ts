/** Adds links and subscriptions to accounts and removes them, updating the announced interest. */
import { goQuote, latin1ToUtf8 } from "../bytes/ascii.ts";
import type { Account } from "../model/account/account.ts";
import { nameKeyOf } from "../model/link/leaf-state.ts";
import { isOpen, type Link, Subscription, type SubscriptionNames } from "../model/link/link.ts";
import type { OutputHost } from "../runtime/host.ts";
import { sendError } from "../runtime/output/send.ts";
import { traceRemoval } from "../runtime/log/protocol-trace.ts";
import { bytesOf } from "../runtime/limits/subscription-memory.ts";

/** Binds a link to an account. The caller checks the limits. */
export function bind(engine: OutputHost, link: Link, account: Account): void {
  unbind(engine, link);
  link.account = account;
  const { listedIn } = link.kind;
  if (listedIn !== null) account[listedIn].set(link.id, link);
  const { leaf } = link;
  if (leaf !== null) leaf.peerKey = `${leaf.remoteId} ${leaf.remoteAccount}`;
  if (leaf?.solicited === false)
    leaf.nameKey = nameKeyOf(leaf.remoteName, leaf.remoteCluster, leaf.remoteAccount);
  countPeer(link, 1);
  // Input that followed the CONNECT is now scheduled as this account's.
  if (engine.scheduler.current === link && engine.scheduler.deferredInput.mustDefer(link))
    link.parse.isDeferred = true;
}

function countPeer(link: Link, more: number): void {
  const { leaf } = link;
  const { leafPeers, leavesByName } = link.account;
  if (leaf === null) return;
  const named = (leavesByName.get(leaf.nameKey) ?? []).filter((other) => other !== link);
  if (more > 0 && leaf.nameKey !== "") named.push(link);
  if (named.length > 0) leavesByName.set(leaf.nameKey, named);
  else leavesByName.delete(leaf.nameKey);
  const count = (leafPeers.get(leaf.peerKey) ?? 0) + more;
  if (count > 0) leafPeers.set(leaf.peerKey, count);
  else leafPeers.delete(leaf.peerKey);
}

/** Takes a link out of its account. */
export function unbind(engine: OutputHost, link: Link): void {
  // Drop the state that belongs to the old user and account.
  if (link.replies !== null) engine.scheduler.jobs.add(link.account, link.replies.clear());
  if (link.requester !== null) link.requester.isGone = true;
  link.replies = link.requester = null;
  engine.limits.logins.forget(link);
  const { account, kind } = link;
  if (kind.listedIn === null || !account[kind.listedIn].delete(link.id) || !kind.isServer) return;
  countPeer(link, -1);
  engine.output.announcer.changed(account);
  const work = account.interest.close(link);
  if (work !== null) engine.scheduler.jobs.add(account, work);
}

export function newSubscription(
  engine: OutputHost,
  link: Link,
  names: SubscriptionNames,
): Subscription {
  return new Subscription(engine.output.nextSubId(), link, names);
}

export function addSubscription(engine: OutputHost, sub: Subscription): void {
  const { account } = sub;
  engine.limits.subscriptions.setSize(sub, bytesOf(sub));
  account.insert(sub);
  account.interest.gateways?.subscribed(sub, engine.now);
  account.interest.count(sub, sub.weight);
  engine.output.announcer.changed(account);
  account.observer?.added(sub);
}

export function removeSubscription(engine: OutputHost, sub: Subscription): void {
  if (sub.closed) return;
  sub.closed = true;
  withdraw(engine, sub);
  // Delete it last, so that closing the link finds a subscription left half removed by an
  // exception.
  sub.link.subs?.delete(sub.sid);
}

/** Takes a subscription that is closed out of the tables of its account. */
export function withdraw(engine: OutputHost, sub: Subscription): void {
  engine.limits.subscriptions.setSize(sub, 0);
  if (engine.options.trace) traceRemoval(engine, sub);
  const { account } = sub;
  account.remove(sub);
  account.interest.count(sub, 0);
  engine.output.announcer.changed(account);
  account.observer?.removed(sub);
}

/** Changes the weight of a peer's queue subscription. */
export function setWeight(engine: OutputHost, sub: Subscription, weight: number): void {
  const delta = weight - sub.weight;
  if (delta === 0) return;
  const { account } = sub;
  sub.weight = weight;
  account.weightChanged(sub);
  account.interest.count(sub, weight);
  engine.output.announcer.changed(account);
  account.observer?.weightChanged(sub, delta);
}

/** Removes a subscription if the user's permissions no longer allow it. */
export function reconsider(engine: OutputHost, sub: Subscription): void {
  const { link, subject, queue, sid } = sub;
  if (
    !isOpen(link) ||
    sub.closed ||
    link.permissions?.subscribe.allowsSubscription(subject, queue) !== false
  )
    return;
  const what = goQuote(subject) + (queue === "" ? "" : ` using queue ${goQuote(queue)}`);
  sendError(
    engine,
    link,
    `Permissions Violation for Subscription to ${what} (sid ${goQuote(sid)})`,
  );
  engine.log("notice", link, `Removed sub ${what} - not authorized`);
  removeSubscription(engine, sub);
}

export function autoUnsubscribe(engine: OutputHost, sub: Subscription): void {
  const text = `Auto-unsubscribe limit of ${sub.max} reached for sid '${latin1ToUtf8(sub.sid)}'`;
  engine.log("debug", sub.link, text);
  removeSubscription(engine, sub);
}
