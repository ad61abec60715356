/**
 * The types of `/linkz` entries, and the words for their errors and times. The terminal and a web page both
 * bundle this file. Its texts can contain what a peer sent: escape them.
 */
import type { DeviceCounts, DeviceEntry } from "./roster/device-status.ts";

/** The members of `/linkz` that describe leaf links. Dates are RFC 3339, durations are Go's. */
export interface LinkzReport {
  readonly server_id: string;
  readonly server_name: string;
  readonly now: string;
  readonly up: number;
  readonly down: number;
  readonly remotes: readonly RemoteEntry[];
  readonly accepted: readonly AcceptedEntry[];
  readonly devices?: DeviceCounts;
  readonly offline?: readonly DeviceEntry[];
  /** A hub's spools, also those for leaf nodes that are not connected (`link_id` is null). */
  readonly spools?: readonly {
    readonly peer: string;
    readonly account: string;
    readonly link_id: number | null;
    /** The other cluster member to which its leaf node is connected. */
    readonly moved_to?: string;
    readonly spool: SpoolEntry;
  }[];
}

/** One direction of a connection. A subject's bytes are counted before compression. */
export interface WireEntry {
  readonly wire_bytes: number;
  readonly compression_ratio: number;
  readonly top_subjects: readonly { readonly subject: string; readonly bytes: number }[];
}

/** A work queue that a server behind a link copies. */
export type OutboxEntry = {
  readonly stream: string;
  readonly msgs: number;
  readonly bytes: number;
  readonly oldest_age: string;
};

export type LinkStreams = {
  readonly outboxes?: readonly OutboxEntry[];
  readonly diverged_mirrors?: readonly { readonly stream: string; readonly error: string }[];
};

interface EntryBase extends LinkStreams {
  readonly account: string;
  readonly since: string;
  readonly rtt: { readonly last: string | null };
  /** Absent while a remote has no connection. The counters restart with each connection. */
  readonly in?: Partial<WireEntry> & {
    readonly msgs: number;
    readonly bytes: number;
    readonly refused: number;
  };
  readonly out: Partial<WireEntry> & {
    readonly msgs: number | null;
    readonly bytes: number | null;
    readonly refused: number | null;
    readonly dropped: number;
    readonly unconfirmed?: number;
  };
  readonly spool?: SpoolEntry;
}

/** A configured remote. `since` is the time of the last step of an attempt. */
export interface RemoteEntry extends EntryBase {
  readonly id: number;
  readonly state: "disabled" | "waiting" | "connecting" | "handshake" | "up" | "stopped";
  /** When the remote last came up, went down, or was disabled or enabled. */
  readonly changed: string;
  readonly required: boolean;
  readonly url: string;
  readonly last_error?: string;
  /** The stable code of `last_error`, and its sentence. */
  readonly last_cause?: string;
  readonly last_error_text?: string;
  readonly last_error_at?: string;
  /** The link is up, but the hub has not answered since then. */
  readonly suspect_since?: string;
  /** The link has been silent since then, and counts as down although its `state` is `up`. */
  readonly silent_since?: string;
  readonly fleet?: {
    readonly problem?: string;
    /** Why the command queue cannot be written. */
    readonly error?: string;
    /** Why the readings do not leave yet, as a sentence. This is no fault. */
    readonly wait?: string;
    readonly discarded?: Readonly<Record<string, number>>;
  };
  readonly attempts: number;
  readonly next_retry?: string;
  readonly flaps: number;
  /** Within the last minute, the hub replaced this link with another server of the same name. */
  readonly duplicate_name?: true;
  readonly link: LinkDetails | null;
}

/** An incoming link. */
export interface AcceptedEntry extends EntryBase {
  /** The other server with this link's `server_name`. The two keep replacing each other. */
  readonly duplicate_name?: { readonly server_id: string; readonly ip: string };
  readonly link: LinkDetails;
}

interface LinkDetails {
  readonly id: number;
  readonly ip: string;
  readonly port: number;
  readonly remote_server: string;
  readonly remote_server_id: string;
  readonly pending_bytes: number;
}

export interface SpoolEntry {
  readonly msgs: number;
  readonly bytes: number;
  readonly full: boolean;
  /** 0 means no limit. */
  readonly limits?: {
    readonly max_bytes: number;
    readonly max_msgs: number;
    readonly max_age?: string;
  };
  readonly error?: string;
  /** Which messages the other side refuses now, and why. */
  readonly refusal?: string;
  readonly refused?: number;
  readonly replaced?: number;
  readonly oldest_age?: string;
  readonly discarded?: Readonly<Record<string, number>>;
  readonly damaged?: number;
  /** Both of these by cause, including earlier runs. */
  readonly lost?: Readonly<Record<string, number>>;
  /** What weakens the spool's guarantee, as a sentence. */
  readonly warning?: string;
  readonly last_loss_age?: string;
  readonly next_discard?: { readonly reason: string; readonly in: string };
}

export interface LinkStatus {
  /** `warning`: up, with a problem. `off`: disabled or stopped on purpose. */
  readonly level: "up" | "warning" | "down" | "off";
  /** For example "Down for 3 min: the hub's certificate expired. Next attempt in 12 s". */
  readonly text: string;
}

export const DUPLICATE_NAME = "another server uses the same server_name";

/** Short causes for error texts. The first match applies. */
const CAUSES: readonly (readonly [RegExp, string])[] = [
  [/^Authentication Timeout/, "the hub's authorization timeout is too short for this line"],
  [/proxy.*remote error: tls: .*certificate/, "the proxy requires a valid client certificate"],
  [
    /the hub ended the handshake after/,
    "the hub's TLS or authorization timeout may be too short for this line",
  ],
  [
    /remote error: tls: expired certificate|this server's certificate has expired/,
    "this server's certificate expired",
  ],
  [
    /current time .*is before/,
    "the hub's certificate is not valid yet, or this server's clock is behind",
  ],
  [/certificate has expired/, "the hub's certificate expired"],
  [/remote error: tls: certificate required/, "the hub requires a client certificate"],
  [/remote error: tls: .*certificate/, "the hub rejected this server's certificate"],
  [
    /may not accept this server's certificate/,
    "the hub may have rejected this server's certificate",
  ],
  [/signed by unknown authority/, "the hub's certificate is signed by an unknown authority"],
  [/x509: certificate is (not )?valid for/, "the hub's certificate is for another host name"],
  [/connection refused/, "connection refused"],
  [/no such host|ENOTFOUND/, "host name not found"],
  [/no route to host|network is unreachable/, "host unreachable"],
  [/i\/o timeout|connection timed out/, "connection timed out"],
  [/^Authorization Violation/i, "the hub rejected the credentials"],
  [/Authentication Expired/i, "credentials expired"],
  [/Authentication Revoked/i, "credentials revoked"],
  [/^Duplicate Remote LeafNode Connection/, DUPLICATE_NAME],
  [
    /is linked to another cluster of the super-cluster/,
    "the servers of this site dial different regions, which would duplicate messages. Give them the URLs of the same hub cluster",
  ],
  [/^Loop detected/, "the links form a loop"],
  [/wrong port/, "the port is not a leaf node port. Dial the one for leaf nodes, usually 7422"],
  [/^Stale (Leaf Node )?Connection/, "the hub stopped answering"],
  [/^(Client Closed|Read Error|Write Error|EOF)$/, "connection lost"],
];

/** The cause of an error in a few words, or null if it is not known. */
export function knownCause(error: string): string | null {
  const [, ofDates] = /^Authorization Violation: (the credentials.*?)\.?$/.exec(error) ?? [];
  return ofDates ?? CAUSES.find(([pattern]) => pattern.test(error))?.[1] ?? null;
}

/** The cause of a `last_error` in a few words. An unknown error is returned as it is. */
export function shortCause(error: string, peer = "the hub"): string {
  return knownCause(error)?.replace("the hub", peer) ?? error.replace(/\.$/, "");
}

/** A duration in milliseconds, in its largest unit: "12 s", "3 min", "5 h", "2 d". */
export function roughDuration(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 2 * 86_400) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86_400)} d`;
}
