/**
 * Removes all subscriptions of a link that closes or changes its user. Delivery stops at once. A
 * job updates the tables in steps, so that a link with many subscriptions delays nobody.
 */
import { each, type Task } from "../contract/task.ts";
import type { Link, Subscription } from "../model/link/link.ts";
import { logFailure } from "../runtime/failure.ts";
import type { OutputHost } from "../runtime/host.ts";
import { TextMap } from "../subject/text-map.ts";
import { releaseMemory } from "./release-memory.ts";
import { withdraw } from "./subscriptions.ts";

export function dropSubscriptions(engine: OutputHost, link: Link): void {
  if (link.subs !== null)
    engine.scheduler.jobs.add(link.account, dropSubscriptionsTask(engine, link));
}

/**
 * Marks the subscriptions as closed and returns the task that removes them. The task also cleans up
 * any that an exception left half removed.
 */
export function dropSubscriptionsTask(engine: OutputHost, link: Link): Task {
  const subs = link.subs ?? new TextMap<Subscription>();
  link.subs = null;
  link.shutdown.cleanupJobs++;
  let isWhole = true;
  for (const sub of subs.values()) {
    isWhole &&= !sub.closed;
    sub.closed = true;
  }
  return withdrawEach(engine, link, subs, isWhole);
}

function* withdrawEach(
  engine: OutputHost,
  link: Link,
  subs: TextMap<Subscription>,
  wasWhole: boolean,
): Task {
  let isWhole = wasWhole;
  engine.limits.subscriptions.leaving++;
  yield* each(subs.values(), (sub) => {
    try {
      withdraw(engine, sub);
    } catch (error) {
      isWhole = false;
      logFailure(engine, link, "removeSubscription", error);
    }
  });
  engine.limits.subscriptions.leaving--;
  if (!isWhole) purge(engine, link, subs);
  link.shutdown.cleanupJobs--;
  if (link.state === "closed") releaseMemory(link);
}

function purge(engine: OutputHost, link: Link, subs: TextMap<Subscription>): void {
  const accounts = new Set([...subs.values()].map(({ account }) => account));
  for (const account of accounts) account.purge(link);
  for (const sub of subs.values()) {
    sub.account.interest.count(sub, 0);
    sub.account.observer?.removed(sub);
  }
  for (const account of accounts) engine.output.announcer.changed(account);
}
