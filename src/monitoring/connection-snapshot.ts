/**
 * The data that `/connz` shows for one connection, copied from a live link or kept after it closed.
 * It includes the user name of a failed login.
 */
import {
  KIND_LEAF,
  type ClosedState,
  type ConnectionType,
  type Latin1,
  type Link,
  type Millis,
  type Subscription,
  waitingFor,
} from "../core/index.ts";

export interface SubscriptionSnapshot {
  readonly subject: Latin1;
  readonly queue: Latin1;
  readonly sid: Latin1;
  readonly delivered: number;
  readonly max: number;
}

export interface ConnectionSnapshot {
  readonly cid: number;
  readonly kind: "Client" | "Leafnode";
  readonly type: "" | "nats" | "websocket" | "mqtt";
  /** The client identifier of an MQTT client. */
  readonly mqttClient?: string | undefined;
  /** A leaf link that only tested a login. */
  readonly isCheck?: boolean | undefined;
  readonly ip: string;
  readonly port: number;
  readonly start: Millis;
  readonly lastActivity: Millis;
  /** When the connection closed, or null while it is open. */
  readonly stop: Millis | null;
  readonly reason: ClosedState | null;
  readonly rtt: Millis;
  readonly pendingBytes: number;
  readonly inMsgs: number;
  readonly outMsgs: number;
  readonly inBytes: number;
  readonly outBytes: number;
  readonly stalls: number;
  readonly subscriptionCount: number;
  /** For an open connection, this iterates over the live subscriptions. */
  readonly subscriptions: Iterable<SubscriptionSnapshot>;
  readonly name: string;
  readonly lang: string;
  readonly version: string;
  readonly tls: Link["tls"];
  readonly authorizedUser: string;
  /** The account's name, or "" if the connection never authenticated. */
  readonly account: string;
  readonly jwt: string;
  readonly issuerKey: string;
  readonly nameTag: string;
  readonly tags: readonly string[];
  readonly proxyKey: string;
}

/** Closed connections, oldest first. */
export interface ClosedConnections {
  readonly entries: Iterable<ConnectionSnapshot>;
  /** The total traffic of closed links. */
  readonly totals: ClosedTotals;
}

export interface ClosedTotals {
  readonly clients: Traffic;
  readonly leafs: Traffic;
  /** An account's totals, for all its links and for its leaf links alone. */
  account(name: string): {
    readonly all: Traffic;
    readonly leafs: Traffic;
    readonly slowConsumers: number;
  };
}

/** `in` is from the peer, `out` to it. */
export interface Traffic {
  readonly inMsgs: number;
  readonly inBytes: number;
  readonly outMsgs: number;
  readonly outBytes: number;
}

export const NO_TRAFFIC: Traffic = { inMsgs: 0, inBytes: 0, outMsgs: 0, outBytes: 0 };

export function addTraffic(a: Traffic, b: Traffic): Traffic {
  return {
    inMsgs: a.inMsgs + b.inMsgs,
    inBytes: a.inBytes + b.inBytes,
    outMsgs: a.outMsgs + b.outMsgs,
    outBytes: a.outBytes + b.outBytes,
  };
}

export interface ClosedFacts {
  readonly stop: Millis;
  readonly reason: ClosedState;
  /** The link's subscriptions, copied before closing removed them. */
  readonly subscriptions: readonly SubscriptionSnapshot[];
  /** The user that was refused, or "". */
  readonly refusedUser: string;
}

const NO_TAGS: readonly string[] = [];

/** Takes a snapshot of a link. Pass `closed` if it has closed. */
export function snapshotLink(link: Link, closed: ClosedFacts | null = null): ConnectionSnapshot {
  const { user, peer } = link;
  const isLeaf = link.kind === KIND_LEAF;
  const known = closed === null || user !== null || link.leaf?.solicited === true;
  return {
    cid: link.id,
    kind: isLeaf ? "Leafnode" : "Client",
    type: TYPES[link.connectionType],
    mqttClient: link.codec?.id,
    isCheck: link.leaf?.isCheck,
    ip: link.host,
    port: link.port,
    start: link.opened,
    lastActivity: link.lastActivity,
    stop: closed?.stop ?? null,
    reason: closed?.reason ?? null,
    rtt: link.rtt,
    pendingBytes: waitingFor(link),
    inMsgs: link.inMsgs,
    outMsgs: link.outMsgs,
    inBytes: link.inBytes,
    outBytes: link.outBytes,
    stalls: link.stalls,
    subscriptionCount: closed?.subscriptions.length ?? link.subs?.size ?? 0,
    subscriptions: closed?.subscriptions ?? new LiveSubscriptions(link),
    name: peer?.name ?? "",
    lang: peer?.lang ?? "",
    version: peer?.version ?? "",
    tls: link.tls,
    authorizedUser: user?.authorizedUser ?? closed?.refusedUser ?? "",
    account: known ? link.account.name : "",
    jwt: user?.jwt ?? "",
    issuerKey: user?.issuerKey ?? "",
    nameTag: known ? link.account.nameTag : "",
    tags: user?.tags ?? NO_TAGS,
    proxyKey: user?.proxyKey ?? "",
  };
}

class LiveSubscriptions implements Iterable<Subscription> {
  readonly #link: Link;

  constructor(link: Link) {
    this.#link = link;
  }

  [Symbol.iterator](): Iterator<Subscription> {
    return subscriptionsOf(this.#link);
  }
}

export function subscriptionsOf({ subs }: Link): IterableIterator<Subscription> {
  return subs?.values() ?? [].values();
}

/** Copies a subscription without references to its link or account, so they can be collected. */
export function snapshotSubscription(sub: Subscription): SubscriptionSnapshot {
  const { subject, queue, sid, delivered, max } = sub;
  return { subject, queue, sid, delivered, max };
}

const TYPES = {
  STANDARD: "nats",
  IN_PROCESS: "nats",
  WEBSOCKET: "websocket",
  MQTT: "mqtt",
  MQTT_WS: "mqtt",
  LEAFNODE: "",
  LEAFNODE_WS: "",
} as const satisfies Record<ConnectionType, string>;
