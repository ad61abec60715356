/**
 * A device of a fleet that lives in a hub's streams, and its state in words, for the terminal and the
 * page of `frond fleet serve`. Most members come from the device's own status: escape them.
 */
import { type LinkStatus, roughDuration } from "../link-status.ts";

const EXPIRY_WARNING = 14 * 86_400_000;
/** A backlog that will reach a limit within this many seconds is a warning. */
const DISCARD_WARNING = 3600;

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
  readonly level: LinkStatus["level"];
  readonly status: string;
  readonly silence: number | null;
  readonly expiresIn: number | null;
}

export function countStates(devices: readonly StreamDevice[]): StateCounts {
  const counts = { online: 0, offline: 0, unknown: 0 };
  for (const { state } of devices) counts[state]++;
  return counts;
}

/** When its first credential expires, in milliseconds since 1970, or Infinity. */
export function expiryOf({ jwt_expires, cert_expires }: StreamDevice): number {
  const [jwt, cert] = [jwt_expires, cert_expires].map((date) => Date.parse(date ?? "") || Infinity);
  return Math.min(jwt as number, cert as number);
}

export function silenceOf({ last_seen }: StreamDevice, now: number): number | null {
  return last_seen === undefined ? null : Math.max(0, now - Date.parse(last_seen));
}

/** For example "Offline, last seen 3 h ago. It has discarded 12 messages (12 max_age)". */
export function streamDeviceStatus(device: StreamDevice, { now, maxAge }: StreamFleet): LinkStatus {
  const { state, fault, problem, discarded = 0, discards = {}, backlog } = device;
  const silence = silenceOf(device, now);
  const seen = silence === null ? "never seen" : `last seen ${roughDuration(silence)} ago`;
  const left = expiryOf(device) - now;
  const causes = Object.entries(discards).map(([cause, count]) => `${count} ${cause}`);
  const discardsIn = state === "online" ? (backlog?.discards_in ?? Infinity) : Infinity;
  const warnings = [
    discarded > 0 &&
      `It has discarded ${discarded} message${discarded === 1 ? "" : "s"} (${causes.join(", ")})`,
    discardsIn < DISCARD_WARNING &&
      `Its spool was ${roughDuration(1000 * discardsIn)} from a limit`,
    problem !== undefined && `It ${problem}`,
    fault,
    left <= 0 && "Its credentials have expired",
    left > 0 && left < EXPIRY_WARNING && `Its credentials expire in ${roughDuration(left)}`,
    maxAge > 0 && (silence ?? 0) > maxAge && "The hub may have removed commands that it never got",
  ].filter(Boolean);
  const head = { online: "Online", offline: `Offline, ${seen}`, unknown: "Unknown" }[state];
  const level =
    state === "offline" ? "down" : state === "unknown" || warnings.length > 0 ? "warning" : "up";
  return { level, text: [head, ...warnings].join(". ") };
}
