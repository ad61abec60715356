/**
 * The state of gateway connections. Messages leave on the one outbound connection to each other
 * cluster, and arrive on inbound connections. Interest travels in the opposite direction.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { GatewaySpec } from "../../contract/gateway-spec.ts";
import type { Fields } from "../../protocol/connect.ts";
import { LongTextMap } from "../../subject/long-text-map.ts";
import type { Account } from "../account/account.ts";
import type { Link, Subscription, SubscriptionNames } from "./link.ts";
import { PeerState } from "./peer-state.ts";

/** The modes of an account on a gateway, under the names that monitoring shows. */
export type InterestMode = "Optimistic" | "Transitioning" | "Interest-Only";

/** What another cluster has said about one account. Its subscriptions are in the account's sublist. */
export class RemoteAccount {
  readonly name: Latin1;
  mode: InterestMode = "Optimistic";
  /** The cluster has no interest in the whole account (`A-`). */
  isUnwanted = false;
  /** The subjects that are not sent in optimistic mode. */
  readonly unwanted = new Set<Latin1>();
  /** Subscriptions by key, kept until the account exists on this server. */
  readonly waiting = new Map<Latin1, SubscriptionNames>();

  constructor(name: Latin1) {
    this.name = name;
  }
}

export class GatewayState extends PeerState {
  /** Null on an inbound connection. */
  readonly spec: GatewaySpec | null;
  /** The name of the other cluster, and its hash in reply prefixes. */
  cluster: string;
  clusterHash = "";
  /** The gateway addresses of the other cluster's servers. */
  urls: readonly string[] = [];
  /** The peer's CONNECT, while its password is being checked. */
  pendingConnect: Fields | null = null;
  /** The text of the peer's `-ERR`. */
  lastError = "";

  // Outbound connections.
  /** The peer did not declare `gateway_iom`, so it gets every message that it has not refused. */
  isOptimistic = false;
  readonly accounts = new LongTextMap<RemoteAccount>();
  /** The `>` subscription that stands for an optimistic peer in each account. */
  readonly wildcards = new Map<Account, Subscription>();
  /** The memory of `accounts`, in bytes. */
  accountBytes = 0;

  // Inbound connections.
  /** The accounts whose plain interest is announced to the peer. */
  readonly announced = new Set<Account>();
  /** The unknown accounts for which `A-` was sent. */
  readonly refused = new Set<Latin1>();
  /** The `RS-` lines that were sent in optimistic mode. */
  readonly refusedSubjects = new Set<Latin1>();
  /** The current message belongs to an account that this server does not know. */
  isOfUnknown = false;

  constructor(spec: GatewaySpec | null) {
    super();
    this.spec = spec;
    this.cluster = spec?.gateway ?? "";
  }
}

/** The registered gateway connections of a server. */
export class Gateways {
  /** By cluster name. */
  readonly outbound = new Map<string, Link>();
  readonly inbound = new Set<Link>();
  /** Set by the gateway protocol, which must announce each new account. */
  onAccount: ((account: Account) => void) | null = null;
  /** `_GR_.<cluster>.<server>.` of this server. */
  replyPrefix: Latin1 = "";

  inboundFrom(cluster: string): Link[] {
    return [...this.inbound].filter(({ gateway }) => gateway?.cluster === cluster);
  }

  /** The outbound connection to the cluster with this hash, or null. */
  withHash(clusterHash: string): Link | null {
    for (const link of this.outbound.values())
      if (link.gateway?.clusterHash === clusterHash) return link;
    return null;
  }

  /** The number of servers in the other clusters, as they last announced it. */
  get remoteServers(): number {
    let count = 0;
    for (const { gateway } of this.outbound.values()) count += gateway?.urls.length || 1;
    return count;
  }

  /** Forgets a connection that has closed, and its optimistic interest. */
  remove(link: Link): void {
    const { gateway } = link;
    if (gateway === null) return;
    this.inbound.delete(link);
    if (this.outbound.get(gateway.cluster) === link) this.outbound.delete(gateway.cluster);
    for (const account of gateway.wildcards.keys()) removeWildcard(gateway, account);
  }
}

/** Stops sending an account's messages optimistically. */
export function removeWildcard({ wildcards }: GatewayState, account: Account): void {
  const sub = wildcards.get(account);
  if (sub === undefined) return;
  wildcards.delete(account);
  sub.closed = true;
  account.remove(sub);
}
