/** The part of the engine that routing depends on. */
import type { EndedRequests } from "./replies/ended-requests.ts";
import type { Latin1 } from "../bytes/ascii.ts";
import type { Account } from "../model/account/account.ts";
import type { Match, QueueGroup } from "../model/account/match.ts";
import type { ClusterInterest } from "../runtime/host.ts";
import type { Link, Subscription } from "../model/link/link.ts";
import type { Message } from "../model/message.ts";
import type { ServerMessage } from "../model/server-message.ts";
import type { Repeats } from "../protocol/parser.ts";
import type { RegistryHost } from "../registry/host.ts";
import type { DeferredCopy } from "./deliver/deferred-copies.ts";
import type { WaitingReceivers } from "./deliver/waiting-receivers.ts";
import type { Rewriter } from "./rewrite/rewrite.ts";

/** The routing state that this folder and the folders above it share. `Router` implements it. */
interface SharedRouter {
  readonly endedKeys: EndedRequests;
  /** The reused view of the message being parsed. */
  readonly incoming: Message;
  readonly rewriter: Rewriter;
  readonly run: Repeats;
  readonly deferredCopies: DeferredCopy[];
  readonly waiting: WaitingReceivers;
  readonly queue: { readonly isDelivering: boolean; add(message: ServerMessage): void };
  readonly refusals: {
    note(link: Link, what: "out" | "in" | "interest", subject: Latin1): void;
    noteBorder(link: Link, what: "out" | "in", subject: Latin1): void;
  };
  reset(): void;
}

/** The queue groups that chose a member behind a link; null if there are none. */
export type ChosenGroups = readonly QueueGroup[] | null;

/**
 * The rules and the frame writer of one kind of server link. `source` is the link that the message
 * came from, or null for a message of this server.
 */
export interface Forwarder {
  /** Whether the servers behind `to` have had the message, or get it another way. */
  readonly isEcho: (source: Link | null, m: Message, to: Link) => boolean;
  /** Whether a queue group may choose `sub`, a member behind a link of this kind. */
  readonly permitsMember: (
    engine: RoutingHost,
    source: Link | null,
    m: Message,
    sub: Subscription,
  ) => boolean;
  /** The most bytes that the control line has between its verb and the subject. */
  readonly prefixLength: (source: Link | null, account: Account) => number;
  /** Applies the link's permissions and appends the frame. Returns 1 if it counts as delivered. */
  readonly send: (
    engine: RoutingHost,
    source: Link | null,
    m: Message,
    match: Match,
    link: Link,
    groups: ChosenGroups,
  ) => number;
}

/** Sends messages over routes and gateways. */
export interface ClusterRouting extends ClusterInterest {
  readonly toRoute: Forwarder;
  readonly toGateway: Forwarder;
  nearestGateway(source: Link | null, m: Message, group: QueueGroup): Subscription | null;
  answerThroughGateway(
    engine: RoutingHost,
    source: Link | null,
    account: Account,
    m: Message,
  ): boolean;
}

export interface RoutingHost extends RegistryHost {
  readonly clustering: ClusterRouting | null;
  readonly router: SharedRouter;
}
