/** Decides which local subscriptions get a command, and which of them can finish it. */
import {
  type Account,
  isReader,
  type Latin1,
  readerOf,
  type Subscription,
} from "../../core/index.ts";
import type { Command } from "./queue.ts";

/** The subscriptions that may get a command. It never goes to a hub, whose stream would store it again. */
export function subscribersOf(account: Account, subject: Latin1): Subscription[] {
  return account.sublist.match(subject, []).filter((sub) => {
    const { link, receiver, closed } = readerOf(sub);
    const isUpward = link.leaf !== null && (link.leaf.isSpoke || link.leaf.intake !== null);
    const isDenied =
      sub.link === link &&
      (link.permissions?.subscribe.denies(subject, sub.queue) === true ||
        (sub.queue === "" && link.leaf?.sendFilter?.allows(subject) === false));
    return !closed && !isDenied && !isUpward && receiver?.isRelay !== true;
  });
}

/** A subscription that begins with a wildcard only observes requests, as does one that cannot give a needed answer. */
export function isHandler({ request }: Pick<Command, "request">, sub: Subscription): boolean {
  if (!isReader(sub)) return false;
  if (request === null) return true;
  return !beginsWithWildcard(sub) && !(request.needsAnswer && cannotAnswer(sub));
}

const beginsWithWildcard = (sub: Subscription): boolean =>
  /^[*>](\.|$)/.test(readerOf(sub).subject);

/** It would handle requests, but MQTT 3 has no answer at QoS 0. */
export function cannotAnswer(sub: Subscription): boolean {
  const reader = readerOf(sub);
  return !beginsWithWildcard(sub) && reader.link.codec?.answersBy?.(reader) === "nothing";
}
