/**
 * The JSON that the dashboard's page receives. The page and the server ship together, so these
 * shapes are not a public API. Times are milliseconds since the epoch, and rates are per second.
 */
import type { DeviceCounts } from "../roster/device-status.ts";
import type { Device } from "../roster/device.ts";

export type Level = "up" | "warning" | "down" | "off";
export type LinkKind = "remote" | "leaf" | "route" | "gateway";

export interface Flow {
  readonly msgsIn: number;
  readonly msgsOut: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
}

export interface Paged<Row> {
  /** The number of rows that match the filter, on all pages. */
  readonly total: number;
  readonly offset: number;
  readonly pageSize: number;
  readonly rows: readonly Row[];
}

/** The spool is losing messages, is full, or cannot be written. */
type SpoolAlarm = "losing" | "full" | "failing";

/** A limit of 0 means none. */
export interface SpoolSize {
  readonly msgs: number;
  readonly bytes: number;
  readonly maxMsgs: number;
  readonly maxBytes: number;
  /** Discarded and damaged messages since the server started. */
  readonly lost: number;
  readonly alarm: SpoolAlarm | null;
}

export interface LinkRow {
  /** Identifies the link across reconnections. */
  readonly key: string;
  readonly kind: LinkKind;
  readonly remoteId: number | null;
  /** The name of the other server or cluster, or its address if the name is unknown. */
  readonly name: string;
  readonly address: string;
  readonly account: string;
  /** The name in the account's JWT, or else `account`. */
  readonly accountName: string;
  readonly level: Level;
  readonly status: string;
  /** The full text of the last error, or "". */
  readonly error: string;
  /** Its date in RFC 3339, if that is known. */
  readonly errorAt?: string | undefined;
  /** The error is from before the link last came up or went down. */
  readonly isErrorOld?: boolean;
  readonly rtt: number | null;
  /** Null while the link is down, and until it has been sampled twice. */
  readonly rates: Flow | null;
  readonly spool: SpoolSize | null;
  /** The leaf node that a hub's spool is for. */
  readonly spoolPeer?: string | undefined;
  /** Further labels and values for the link's own page. */
  readonly details: readonly (readonly [string, string])[];
}

export interface Status {
  readonly name: string;
  readonly version: string;
  readonly cluster: string;
  /** This server's name in the fleet of each remote that has `fleet`. */
  readonly fleetNames: readonly string[];
  readonly uptime: number;
  readonly memory: number;
  readonly clients: number;
  readonly rates: Flow | null;
  readonly links: Readonly<Record<Level, number>>;
  readonly spooled: { readonly msgs: number; readonly bytes: number; readonly lost: number } | null;
  /** The number of spools with each alarm. */
  readonly alarms: Readonly<Record<SpoolAlarm, number>>;
  /** The first few links that are down or have a warning, those with a spool's alarm first. */
  readonly problems: readonly LinkRow[];
  /** The number of such links on other servers. */
  readonly problemsElsewhere: number;
  /** Other servers are left out, because the request named an unknown host. */
  readonly hidesOthers: boolean;
  readonly allowsActions: boolean;
  readonly showsMessages: boolean;
}

/** A server or cluster in the topology, with the link from its parent. */
export interface TopologyNode {
  readonly name: string;
  /** `member` is a server of a cluster that a gateway leads to. */
  readonly kind: LinkKind | "self" | "member";
  /** The key of the link, if the parent is this server. */
  readonly key: string | null;
  readonly level: Level;
  readonly status: string;
  readonly cluster: string;
  readonly rates: Flow | null;
  readonly children: readonly TopologyNode[];
  /** The children that were left out. */
  readonly more: { readonly count: number; readonly down: number };
}

/** Samples, oldest first. A null is a gap. */
export type Series = readonly (number | null)[];

export type LinksView = Paged<LinkRow & { readonly trend: Series }>;

export interface LinkView {
  readonly link: LinkRow;
  readonly times: readonly number[];
  readonly series: Readonly<Record<keyof Flow | "rtt" | "spool", Series>>;
}

export interface ServerRow {
  readonly id: string;
  readonly name: string;
  readonly isSelf: boolean;
  readonly cluster: string;
  readonly version: string;
  readonly clients: number;
  readonly memory: number;
  readonly rates: Flow | null;
  readonly links: number;
  readonly problems: readonly { readonly name: string; readonly status: string }[];
}

export interface DeviceRow extends Device {
  readonly level: Level;
  readonly status: string;
  /** The time until its first credential expires, which is negative afterwards. */
  readonly expiresIn: number | null;
  /** The time since it last sent anything. */
  readonly silence: number;
}

type DevicesView = Paged<DeviceRow> &
  DeviceCounts & {
    /** The cluster members whose offline devices cannot be listed now. */
    readonly missingMembers: readonly string[];
  };

/** A request or plain command that a fleet's device holds, or a request that it has recently finished. */
export interface CommandRow {
  /** "" for a plain command. */
  readonly id: string;
  readonly subject: string;
  readonly level: Level;
  readonly status: string;
  /** The time since the hub stored it, if that is known. */
  readonly age: number | null;
}

export interface ClientRow extends Flow {
  readonly cid: number;
  readonly name: string;
  /** `nats`, `websocket` or `mqtt`. */
  readonly type: string;
  readonly library: string;
  readonly address: string;
  readonly account: string;
  readonly accountName: string;
  readonly user: string;
  readonly uptime: number;
  readonly rtt: number;
  readonly pending: number;
  readonly subscriptions: number;
}

export interface SubscriptionRow {
  readonly subject: string;
  readonly queue: string;
  readonly delivered: number;
}

export interface Usage {
  readonly used: number;
  readonly limit: number | null;
}

export interface AccountRow {
  readonly id: string;
  readonly name: string;
  readonly isSystem: boolean;
  readonly connections: Usage;
  readonly leaves: Usage;
  readonly subscriptions: number;
  /** Applies to each connection. */
  readonly maxSubscriptions: number | null;
  readonly maxPayload: number | null;
  /** Null without JetStream. */
  readonly memory: Usage | null;
  readonly storage: Usage | null;
}

export interface StreamRow {
  readonly account: string;
  readonly accountName: string;
  readonly name: string;
  readonly messages: number;
  readonly bytes: number;
  readonly error: string;
  readonly consumerCount: number;
  /** The consumers with the most lag. */
  readonly consumers: readonly {
    readonly name: string;
    readonly pending: number;
    readonly unacknowledged: number;
    readonly redelivered: number;
  }[];
  readonly sources: readonly {
    readonly kind: "mirror" | "source";
    readonly origin: string;
    readonly state: string;
    readonly lag: number | null;
    readonly error: string;
  }[];
}

type StreamsView = Paged<StreamRow> & { readonly isEnabled: boolean };

export interface EventRow {
  readonly id: number;
  readonly at: number;
  readonly level: Level;
  readonly topic: "link" | "client" | "server";
  readonly text: string;
  /** How often the event occurred in a row. */
  readonly count: number;
}

export interface VerdictView {
  readonly crosses: boolean;
  readonly reasons: readonly { readonly text: string; readonly where: string }[];
  readonly note: string;
}

export const KIND_NAMES: Readonly<Record<TopologyNode["kind"], string>> = {
  self: "This server",
  remote: "Remote",
  leaf: "Leaf node",
  route: "Cluster member",
  gateway: "Gateway",
  member: "Server",
};

/** A route or gateway has a row for each account that was checked. */
export interface CrossingRow {
  readonly name: string;
  readonly kind: LinkKind;
  readonly accountName: string;
  readonly out: VerdictView;
  readonly in: VerdictView;
}

type ExplainView = Paged<CrossingRow> & {
  /** Both are "" if several accounts were checked. */
  readonly account: string;
  readonly accountName: string;
  readonly crossing: number;
  readonly notes: readonly string[];
};

/** The answer of each path below `/ui/api/`. */
export interface Views {
  readonly status: Status;
  /** Three views of one sample, so that they show the same times for a link. */
  readonly overview: Pick<Views, "status" | "topology" | "links">;
  readonly topology: TopologyNode;
  readonly links: LinksView;
  readonly link: LinkView;
  readonly servers: Paged<ServerRow>;
  readonly devices: DevicesView;
  readonly commands: Paged<CommandRow>;
  readonly clients: Paged<ClientRow>;
  readonly subscriptions: Paged<SubscriptionRow>;
  readonly accounts: Paged<AccountRow>;
  readonly streams: StreamsView;
  readonly events: Paged<EventRow>;
  readonly explain: ExplainView;
}
