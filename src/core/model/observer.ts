/** What the layers above want to hear of an engine. Called after the engine's own state is right. */
import type { Latin1 } from "../bytes/ascii.ts";
import type { Account } from "./account/account.ts";
import type { AuthVerdict } from "../contract/contract.ts";
import type { MemberInfo } from "../contract/route-spec.ts";
import type { ClosedState } from "../contract/closed-state.ts";
import type { Link } from "./link/link.ts";
import type { MessageTrace } from "./message-trace.ts";

export interface EngineObserver {
  /** A client passed CONNECT, or a leaf link's handshake is over. */
  ready?(link: Link): void;
  /** A link is about to close, or to lose its subscriptions before it does: these are still there. May come twice. */
  closing?(link: Link): void;
  closed?(link: Link, reason: ClosedState): void;
  /** A PONG came: `link.rtt` is new. */
  measured?(link: Link): void;
  /** A solicited leaf link heard of its hub's URLs. */
  gossip?(link: Link, urls: readonly string[], websocketUrls: readonly string[]): void;
  /** A hub demands TLS: to be remembered for this remote. */
  remoteNeedsTls?(link: Link): void;
  refused?(link: Link, verdict: AuthVerdict): void;
  /** Permissions stopped a message from the link's peer, one to it, or a subscription. */
  denied?(link: Link, what: "publish" | "deliver" | "subscribe", subject: Latin1): void;
  /** The link does not take what it is sent in time. */
  slow?(link: Link): void;
  /** A route takes part; `isFirst`: the member that it leads to was not known before. */
  routeUp?(link: Link, isFirst: boolean): void;
  /** `isLast`: no other route leads to that member. */
  routeDown?(link: Link, isLast: boolean): void;
  /** The same URL is to be dialled once more: for the pool, or for one account. */
  routeWanted?(link: Link, account: string): void;
  /** A member speaks of another one. */
  memberTold?(link: Link, info: MemberInfo): void;
  /** A member has changed what it says of itself, or is about to leave. */
  memberChanged?(link: Link, info: MemberInfo): void;
  memberLameDuck?(link: Link, info: MemberInfo): void;
  clusterRenamed?(name: string, isDynamic: boolean): void;
  accountCreated?(account: Account): void;
  /** The input of a call is routed and its output is about to be flushed. More may be added to it. */
  flushing?(): void;
  /** A traced message was routed: the trace is to be sent where it asks for. */
  traced?(trace: MessageTrace): void;
}
