/** Checks a client's SUB against its permissions and the subscription limits. */
import { goQuote, type Latin1 } from "../../bytes/ascii.ts";
import type { LinksHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import { traceText } from "../../runtime/log/protocol-trace.ts";
import { logViolation } from "../../runtime/log/violations.ts";
import { WIRE_ERRORS } from "../../protocol/errors.ts";
import { hasAllSubscriptions } from "../../registry/link-limits.ts";

interface SubscribeRequest {
  readonly subject: Latin1;
  readonly queue: Latin1;
  readonly sid: Latin1;
}

/** Returns null if the SUB is allowed. Otherwise logs the refusal and returns its -ERR text. */
export function refusalOf(engine: LinksHost, link: Link, request: SubscribeRequest): string | null {
  const { subject, queue, sid } = request;
  const permitted = link.permissions?.subscribe.allowsSubscription(subject, queue) ?? true;
  if (!permitted || queue === "_sys_") {
    engine.observer.denied?.(link, "subscribe", subject);
    const quoted = goQuote(subject);
    const byQueue = queue === "" ? "" : ` using queue ${goQuote(queue)}`;
    const inQueue = queue === "" ? "" : `, Queue: ${goQuote(queue)}`;
    logViolation(
      engine,
      link,
      `Subscription Violation - Subject ${quoted}${inQueue}, SID ${traceText(sid)}`,
    );
    return `Permissions Violation for Subscription to ${quoted}${byQueue}`;
  }
  const maxTokens = engine.options.maxSubTokens;
  if (maxTokens > 0 && subject.split(".").length > maxTokens) {
    const quoted = goQuote(subject);
    engine.limits.report("max_sub_tokens", link.account.name);
    logViolation(
      engine,
      link,
      `Subscription Violation Too Many Tokens - Subject ${quoted}, SID ${traceText(sid)}`,
    );
    return `Permissions Violation for Subscription to ${quoted}, too many tokens`;
  }
  if (hasAllSubscriptions(link)) {
    engine.limits.report("max_subscriptions", link.account.name);
    engine.log("error", link, WIRE_ERRORS.maxSubscriptions.text);
    return WIRE_ERRORS.maxSubscriptions.text;
  }
  const hasRoom = engine.limits.subscriptions.admits(link, link.account);
  return hasRoom ? null : WIRE_ERRORS.maxSubscriptions.text;
}
