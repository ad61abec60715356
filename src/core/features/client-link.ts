/** What a `LinkCodec` needs to treat its link like a NATS client. */
import { refusalOf } from "../links/client/subscribe-check.ts";
import type { LinksHost } from "../links/host.ts";
import type { Link, Subscription, SubscriptionNames } from "../model/link/link.ts";
import { addSubscription, newSubscription } from "../registry/subscriptions.ts";
import { TextMap } from "../subject/text-map.ts";

export { countOut } from "../routing/deliver/deliver-one.ts";
export { deliverOrAnswer, refusePublish } from "../routing/publish.ts";
export { trackReply } from "../routing/replies/reply-permissions.ts";
export { traceOperation } from "../runtime/log/protocol-trace.ts";
export { logViolation } from "../runtime/log/violations.ts";

/** Returns null if the client's permissions or limits refuse the subscription. */
export function subscribeClient(
  engine: LinksHost,
  link: Link,
  names: SubscriptionNames,
): Subscription | null {
  if (refusalOf(engine, link, names) !== null) return null;
  const sub = newSubscription(engine, link, names);
  (link.subs ??= new TextMap()).set(names.sid, sub);
  addSubscription(engine, sub);
  return sub;
}
