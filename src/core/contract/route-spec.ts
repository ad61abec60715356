/** What the engine must know of a route that was dialled, and what it tells of other members of the cluster. */
import type { SubjectRules } from "./contract.ts";

/** What a told member may do with what it hears: `gossip_mode` of INFO. */
export const GOSSIP = { default: 0, disabled: 1, override: 2 } as const;
export type GossipMode = (typeof GOSSIP)[keyof typeof GOSSIP];

export interface RouteSpec {
  /** `host:port` that was dialled, for the log. */
  readonly address: string;
  /** Configured, and not found by gossip. */
  readonly isExplicit: boolean;
  /** The account that this route is for alone; "" = it is one of the pool. */
  readonly account: string;
  readonly gossipMode: GossipMode;
  readonly user: string;
  readonly pass: string;
}

/** INFO of a member, about itself or another one. */
export interface MemberInfo {
  readonly serverId: string;
  readonly serverName: string;
  /** `nats-route://host:port/`, filled in from the socket where the member says none. */
  readonly ip: string;
  readonly host: string;
  readonly port: number;
  readonly authRequired: boolean;
  readonly connectUrls: readonly string[];
  readonly websocketUrls: readonly string[];
  readonly leafnodeUrls: readonly string[];
  /** The account of a dedicated route that it speaks of, or "". */
  readonly account: string;
  readonly gossipMode: GossipMode;
  /** The subjects for which it accepts interest; null for all. */
  readonly exportRules: SubjectRules | null;
  /** All members as they came, to be passed on. */
  readonly members: Readonly<Record<string, unknown>>;
}
