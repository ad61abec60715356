/** The types that the engine and the server exchange about routes and cluster members. */
import type { SubjectRules } from "./contract.ts";

/** The `gossip_mode` of INFO: whether its receiver passes it on to other members. */
export const GOSSIP = { default: 0, disabled: 1, override: 2 } as const;
export type GossipMode = (typeof GOSSIP)[keyof typeof GOSSIP];

export interface RouteSpec {
  /** `host:port` that was dialled, for the log. */
  readonly address: string;
  /** Configured, and not found by gossip. */
  readonly isExplicit: boolean;
  /** The account of a dedicated route; "" for a pooled one. */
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
  /** The account of the dedicated route that this INFO is about, or "". */
  readonly account: string;
  readonly gossipMode: GossipMode;
  /** The subjects for which it accepts interest; null for all. */
  readonly exportRules: SubjectRules | null;
  /** All JSON fields as received, for forwarding. */
  readonly members: Readonly<Record<string, unknown>>;
}
