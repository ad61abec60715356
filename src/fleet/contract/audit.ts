/** The result of an audit. Dates are RFC 3339. */

export type GapCause =
  | "missing_at_hub"
  | "waiting"
  | "discarded"
  | "damaged"
  | "purged"
  | "expired";

/** Readings that the hub lacks. They were published between `from` and `to`. */
export interface AuditGap {
  readonly count: number;
  readonly from: string;
  readonly to: string;
  readonly cause: GapCause;
}

export type UnknownCause = "no_contact" | "no_history" | "other_disk" | "expired";

/** A part of the period that the audit cannot check. */
export interface UnknownPeriod {
  readonly from: string;
  readonly to: string;
  readonly cause: UnknownCause;
}

export interface AuditRow {
  readonly name: string;
  /** `gaps`: the list is exact up to the device's last contact. `unknown`: it may be incomplete. */
  readonly state: "complete" | "gaps" | "unknown";
  readonly gaps: readonly AuditGap[];
  readonly unknown: readonly UnknownPeriod[];
  /** The device has sent about this many messages without its own ID in the period, which no audit can check. */
  readonly unchecked: number;
  /** With `repair`, if the device was asked for readings: the request's ID and state, and its answer if any. */
  readonly repair?: { readonly id: string; readonly state: string; readonly text: string };
}

export const GAP_TEXTS: Readonly<Record<GapCause, string>> = {
  missing_at_hub: "missing at the hub",
  waiting: "still waiting on the device",
  discarded: "discarded by the device",
  damaged: "damaged on the device's disk",
  purged: "purged on the device",
  expired: "no longer in the stream",
};

export const UNKNOWN_TEXTS: Readonly<Record<UnknownCause, string>> = {
  no_contact: "the device has not reported on this time",
  no_history: "the device has no history of this time",
  other_disk: "the device's disk was replaced or restored, or has lost writes",
  expired: "the stream no longer has the readings that would decide this",
};
