/**
 * The types of `/fleetz`, and a device's state in words, for the terminal and the dashboard. The
 * texts can contain what a peer sent: escape them.
 */
import { type LinkStatus, roughDuration } from "../link-status.ts";

/** The close reason of the links that were open when the hub crashed or lost power. */
export const HUB_CRASHED = "Server Crashed";
/** The close reason of a device that another cluster member no longer reports. */
export const LEFT_MEMBER = "Left Cluster Member";

const EXPIRY_WARNING = 14 * 86_400_000;

export type DeviceCounts = {
  readonly online: number;
  readonly offline: number;
  /** Connected leaf nodes that the roster does not list, such as browser tabs. */
  readonly transient: number;
};

/** A `Device` in JSON. Dates are RFC 3339. */
export type DeviceEntry = {
  readonly name: string;
  readonly account: string;
  readonly account_name?: string | undefined;
  readonly login?: string | undefined;
  readonly state: "online" | "offline";
  readonly since: string;
  readonly server: string;
  readonly ip: string;
  readonly port: number;
  readonly version: string;
  readonly first_seen: string;
  readonly last_seen: string;
  readonly close_reason?: string | undefined;
  readonly refusal?: string | undefined;
  readonly refused_at?: string | undefined;
  readonly reconnects: number;
  readonly in: { readonly msgs: number; readonly bytes: number };
  readonly out: { readonly msgs: number; readonly bytes: number };
  readonly spool?:
    | {
        readonly peer: string;
        readonly msgs: number;
        readonly bytes: number;
        readonly full: boolean;
        readonly discarded?: number | undefined;
      }
    | undefined;
  readonly jwt_expires?: string | undefined;
  readonly cert_expires?: string | undefined;
};

export type FleetzReport = DeviceCounts & {
  readonly server_id: string;
  readonly server_name: string;
  readonly now: string;
  readonly devices: readonly DeviceEntry[];
  /** The cluster members whose roster cannot be read, so that `offline` may be too low. */
  readonly missing_members?: readonly string[] | undefined;
};

type Named = Pick<DeviceEntry, "name" | "login">;

/** The roster lists a device as `name@login` if another login has used its name first. */
export const qualifiedName = (name: string, login: string): string => `${name}@${login}`;

/** The name that the device itself announced. */
export function announcedName({ name, login = "" }: Named): string {
  const suffix = qualifiedName("", login);
  return login !== "" && name.endsWith(suffix) ? name.slice(0, -suffix.length) : name;
}

/** A device answers to its listed name, and always to `name@login`. */
export const hasName = (device: Named, name: string): boolean =>
  device.name === name || qualifiedName(announcedName(device), device.login ?? "") === name;

const CAUSES: Readonly<Record<string, string>> = {
  "Client Closed": "disconnected",
  "Read Error": "connection lost",
  "Write Error": "connection lost",
  "Stale Connection": "stopped answering",
  "Authentication Expired": "credentials expired",
  "Credentials Revoked": "credentials revoked",
  "Server Shutdown": "not seen since the hub restarted",
  [HUB_CRASHED]: "not seen since the hub restarted",
};

export type Expiring = Pick<DeviceEntry, "jwt_expires" | "cert_expires">;

const timeOf = (date = ""): number => Date.parse(date) || Infinity;

/** When the device's first credential expires, in milliseconds since 1970, or Infinity. */
export const expiryOf = (device: Expiring): number =>
  Math.min(timeOf(device.jwt_expires), timeOf(device.cert_expires));

/** The time left to credentials that have expired or will soon, or null. */
export function expiryWarning(device: Expiring, now: number): number | null {
  const left = expiryOf(device) - now;
  return left < EXPIRY_WARNING ? left : null;
}

/** For example "Offline for 3 min: stopped answering". `now` is the report's `now`. */
export function deviceStatus(entry: DeviceEntry, now: string): LinkStatus {
  const at = Date.parse(now);
  const age = roughDuration(at - Date.parse(entry.since));
  const left = expiryWarning(entry, at);
  const what = expiryOf(entry) === timeOf(entry.jwt_expires) ? "JWT" : "certificate";
  const when = left !== null && left > 0 ? `expires in ${roughDuration(left)}` : `has expired`;
  const warning = left === null ? "" : `its ${what} ${when}`;
  if (entry.state === "online") {
    if (warning === "") return { level: "up", text: `Online for ${age}` };
    return { level: "warning", text: `Online for ${age}, but ${warning}` };
  }
  if (entry.refusal !== undefined) {
    const attempt = roughDuration(at - Date.parse(entry.refused_at ?? now));
    const cause = `credentials ${entry.refusal}, last refused ${attempt} ago`;
    return { level: "down", text: `Offline for ${age}: ${cause}` };
  }
  const reason = entry.close_reason ?? "Client Closed";
  const known = Object.hasOwn(CAUSES, reason) ? CAUSES[reason] : `disconnected (${reason})`;
  const cause = reason === LEFT_MEMBER ? `last seen at ${entry.server}` : known;
  const also = warning === "" || reason === "Authentication Expired" ? "" : `, and ${warning}`;
  return { level: "down", text: `Offline for ${age}: ${cause}${also}` };
}
