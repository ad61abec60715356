/**
 * Smaller replacements for parts of the engine that protect or connect a server. A page has no
 * routes, gateways or service imports, and only its own code connects to it.
 * `scripts/browser-build.mjs` puts each export in the place of the core's export of the same name.
 */
import type { Link, Subscription } from "../core/index.ts";
import type { CompressionMode } from "../core/contract/contract.ts";
import type { Message } from "../core/model/message.ts";
import { deliverToSub } from "../core/routing/deliver/deliver-one.ts";
import type { RoutingHost } from "../core/routing/host.ts";
import type { LoginCharge } from "../core/model/link/link-parts.ts";
import type { RequesterId } from "../core/model/requests/requesters.ts";
import type { Repeats } from "../core/protocol/parser.ts";
import type { Forwarder } from "../core/routing/forward/forwarder.ts";
import type { OutputHost } from "../core/runtime/host.ts";

type Limits = OutputHost["limits"];
type LoginLimit = Limits["logins"];
type SubscriptionLimit = Limits["subscriptions"];
type PreAuthLimit = Limits["preAuth"];

function unreachable(): never {
  throw new Error("this part of the server is not in frond/browser");
}

export { unreachable as explainGateway, unreachable as explainMember };

const NO_FORWARDER: Forwarder = {
  isEcho: unreachable,
  permitsMember: unreachable,
  prefixLength: unreachable,
  send: unreachable,
};

export { NO_FORWARDER as TO_GATEWAY, NO_FORWARDER as TO_ROUTE };

/** No queue group has members in another cluster. */
export const nearestGateway = (): null => null;

/** Only a member of a cluster looks for loops in its hub's interest. */
export const checkHubInterest = (): boolean => false;

/** The engine creates these tables, and they stay empty. */
class EmptyTable implements Iterable<never> {
  [Symbol.iterator](): Iterator<never> {
    return [].values();
  }
}

export { EmptyTable as EndedRequests, EmptyTable as Members, EmptyTable as WaitingReceivers };

const PAGE: RequesterId = { user: "" };

/** Requests are counted for each link. A server also groups links by user and network. */
export function requesterOf(link: Link | null): RequesterId {
  if (link === null) return PAGE;
  const { name, caches } = link.account;
  return (link.requester ??= {
    account: name,
    share: caches,
    user: "",
    network: "",
    isGone: false,
  });
}

/** Admits every connection, and counts no memory. */
export class LoginMemory implements LoginLimit {
  admit(): LoginCharge {
    return { usual: 0, bytes: 0, rules: null };
  }
  count(): void {}
  enter(): boolean {
    return true;
  }
  changed(): boolean {
    return true;
  }
  forget(): void {}
}

/** A page has no heap limit to divide. */
export class SubscriptionMemory implements SubscriptionLimit {
  readonly limit = Infinity;
  leaving = 0;
  setSize(): void {}
  admits(): boolean {
    return true;
  }
  admitsChange(): boolean {
    return true;
  }
}

/** No connection waits for authentication, so there is no input to buffer. */
export class PreAuthMemory implements PreAuthLimit {
  chargeHandshake(): void {}
  chargeLogin(): void {}
  releaseLogin(): void {}
  readonly buffer = unreachable;
  release(): null {
    return null;
  }
}

/** Caches for the message rates of a server. Without them, each message takes the usual path. */
export class RepeatedPublish implements Repeats {
  readonly isOpen = false;
  readonly append = unreachable;
  open(): void {}
  close(): void {}
}

class NoCache {
  get(): null {
    return null;
  }
  offer(): void {}
  clear(): void {}
}

export { NoCache as AckCache, NoCache as InboxCache };

/** The page's clients have no permissions. A hub's permissions become filters of the link. */
export class PermissionsCache {
  readonly of = unreachable;
}

/** A page belongs to no supercluster. */
export class Gateways {
  readonly onAccount = null;
  remove(): void {}
}

/** Below 3, a hub knows that the leaf node does not trace, and sends it no trace-only message. */
export const LEAF_PROTO = 2;
export const mayAskForTrace = (): boolean => false;
export function traceOversized(): void {}
export {
  unreachable as acceptTraced,
  unreachable as deliverTracedToServer,
  unreachable as deliverPlainTraced,
  unreachable as deliverTraced,
};

/** `remote-reader.ts` refuses the account hash functions. */
export const hashedEntries = (entries: readonly string[]): readonly string[] => entries;

/** A page has no JetStream domain, so neither `explain` nor the log mentions domains. */
export const domainAdvice = (): null => null;
export function logDomainBorder(): void {}

/** The log names the limit that was reached, without the sentence that explains it. */
export const LIMIT_NOTICES = new Proxy({}, { get: () => "see docs/limits.md" });

/** A server delivers to thousands of receivers in steps, so that other clients do not wait. */
export function deliverSinglesInSteps(
  engine: RoutingHost,
  source: Link,
  m: Message,
  singles: readonly Subscription[],
): number {
  return singles.reduce((sum, sub) => sum + deliverToSub(engine, source, m, sub, ""), 0);
}

/** No account imports from a page's account, so `Nats-Request-Info` passes unchanged. */
const unchanged = (): null => null;

export { unchanged as enterAsAccount, unchanged as enterForPeer };

/** A page offers no S2. */
export const selectCompression = (_own: string, peer: string): CompressionMode =>
  peer === "" ? "not supported" : "off";
export { unreachable as levelForRtt };
