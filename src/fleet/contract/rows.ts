/**
 * The rows of a fleet's device list. Most members come from the device's own status: escape them.
 */

/** Dates are RFC 3339, and durations are in seconds. A member is absent if it is not known. */
export interface StreamDevice {
  readonly name: string;
  readonly state: "online" | "offline" | "unknown";
  readonly last_seen?: string | undefined;
  /** The commands that wait at the hub. */
  readonly waiting?: number | undefined;
  /** What is wrong with its consumer or its status. */
  readonly fault?: string | undefined;
  /** When the hub stored the status, which the remaining members come from. */
  readonly status_time?: string | undefined;
  readonly version?: string | undefined;
  readonly uptime?: number | undefined;
  /** The commands that wait on the device for a subscriber. */
  readonly queued?: number | undefined;
  readonly backlog?: Backlog | undefined;
  readonly discarded?: number | undefined;
  readonly discards?: Readonly<Record<string, number>> | undefined;
  readonly problem?: string | undefined;
  readonly last_error?: string | undefined;
  readonly jwt_expires?: string | undefined;
  readonly cert_expires?: string | undefined;
}

interface Backlog {
  readonly msgs: number;
  readonly bytes: number;
  readonly oldest_age: number;
  readonly discards_in?: number | undefined;
}

export interface StreamFleet {
  /** By the hub's clock, in milliseconds since 1970. */
  readonly now: number;
  /** How long the hub keeps a command, in milliseconds; 0 for no limit. */
  readonly maxAge: number;
  readonly devices: readonly StreamDevice[];
  /** What could not be learned, in sentences. */
  readonly gaps: readonly string[];
  /** The devices are told another `max_age` than the stream has. */
  readonly isMaxAgeStale: boolean;
}

export type StateCounts = Record<StreamDevice["state"], number>;

/** A row of the page. */
export interface StreamDeviceRow extends StreamDevice {
  readonly level: "up" | "warning" | "down" | "off";
  readonly status: string;
  readonly silence: number | null;
  readonly expiresIn: number | null;
}

export function countStates(devices: readonly StreamDevice[]): StateCounts {
  const counts = { online: 0, offline: 0, unknown: 0 };
  for (const { state } of devices) counts[state]++;
  return counts;
}

export function silenceOf({ last_seen }: StreamDevice, now: number): number | null {
  return last_seen === undefined ? null : Math.max(0, now - Date.parse(last_seen));
}
