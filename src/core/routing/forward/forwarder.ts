/** The rules and the frame writer that each kind of server link provides for outgoing messages. */
import type { Account } from "../../model/account/account.ts";
import type { Match, QueueGroup } from "../../model/account/match.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import type { Message } from "../../model/message.ts";
import type { RoutingHost } from "../host.ts";

/** The queue groups that chose a member behind a link; null if there are none. */
export type ChosenGroups = readonly QueueGroup[] | null;

/** `source` is the link that the message came from, or null for a message of this server. */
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
