/** Combines the rosters of several servers, and filters and sorts their devices. */
import {
  announcedName,
  type DeviceEntry,
  firstExpiry,
  type FleetzReport,
} from "../../../../monitoring/roster/device-status.ts";

type Order = (a: DeviceEntry, b: DeviceEntry) => number;

const byText = new Intl.Collator("en", { numeric: true }).compare;
const expiryOf = (device: DeviceEntry): number => firstExpiry(device)?.at ?? Number.MAX_VALUE;
const bytesOf = (device: DeviceEntry): number => device.in.bytes + device.out.bytes;

/** Each order begins with the devices that most need attention. */
export const ORDERS = {
  state: (a, b) => byText(a.state, b.state),
  name: (a, b) => byText(a.name, b.name),
  account: (a, b) => byText(a.account_name ?? a.account, b.account_name ?? b.account),
  version: (a, b) => byText(a.version, b.version),
  "first-seen": (a, b) => Date.parse(b.first_seen) - Date.parse(a.first_seen),
  "last-seen": (a, b) => Date.parse(a.last_seen) - Date.parse(b.last_seen),
  reconnects: (a, b) => b.reconnects - a.reconnects,
  bytes: (a, b) => bytesOf(b) - bytesOf(a),
  spool: (a, b) => (b.spool?.msgs ?? -1) - (a.spool?.msgs ?? -1),
  // These two are columns of a fleet in streams.
  waiting: (a, b) => (b.spool?.msgs ?? -1) - (a.spool?.msgs ?? -1),
  discarded: () => 0,
  expires: (a, b) => expiryOf(a) - expiryOf(b),
} satisfies Record<string, Order>;

export interface Selection {
  readonly account?: string;
  readonly online?: boolean;
  readonly offline?: boolean;
  readonly expiring?: number;
  readonly sort?: keyof typeof ORDERS;
  readonly reverse?: boolean;
}

export function select(
  { devices, now }: FleetzReport,
  words: readonly string[],
  { account, online, offline, expiring, sort = "state", reverse }: Selection,
): DeviceEntry[] {
  const wanted = words.map((word) => word.toLowerCase());
  const found = devices.filter((device) => {
    const { name, login = "", ip, version, state } = device;
    const text = `${name} ${login} ${ip} ${version}`.toLowerCase();
    return (
      (account === undefined || account === device.account || account === device.account_name) &&
      (state === "online" ? offline : online) !== true &&
      (expiring === undefined || expiryOf(device) <= Date.parse(now) + expiring) &&
      wanted.every((word) => text.includes(word))
    );
  });
  found.sort((a, b) => ORDERS[sort](a, b) || ORDERS.name(a, b) || ORDERS.account(a, b));
  return reverse === true ? found.toReversed() : found;
}

/** One report with each device once. There must be at least one report. */
export function mergeReports(reports: readonly FleetzReport[]): FleetzReport {
  const answered = new Set(reports.map((report) => report.server_name));
  const merged = new Map<string, { device: DeviceEntry; rank: number }>();
  const nameOf = (device: DeviceEntry): string => `${device.account} ${announcedName(device)}`;
  // One server may know a device from the time before it had a login.
  const logins = new Map<string, string>();
  for (const device of reports.flatMap(({ devices }) => devices))
    if (device.login !== undefined) logins.set(nameOf(device), device.login);
  for (const report of reports) {
    for (const device of report.devices) {
      // The server where a device was last connected knows more than one that only heard of it.
      const isFirstHand = device.server === report.server_name || !answered.has(device.server);
      const rank = 2 * Number(device.state === "online") + Number(isFirstHand);
      const key = JSON.stringify([nameOf(device), device.login ?? logins.get(nameOf(device))]);
      const known = merged.get(key);
      if (known === undefined) {
        merged.set(key, { device, rank });
        continue;
      }
      const isBetter = (rank - known.rank || ORDERS["last-seen"](device, known.device)) > 0;
      known.device = isBetter ? joined(device, known.device) : joined(known.device, device);
      known.rank = Math.max(rank, known.rank);
    }
  }
  const devices = [...merged.values()].map(({ device }) => device);
  const online = devices.filter(({ state }) => state === "online").length;
  const missing = new Set(reports.flatMap((report) => report.missing_members ?? []));
  return {
    ...(reports[0] as FleetzReport),
    server_name: [...answered].join(", "),
    online,
    offline: devices.length - online,
    transient: reports.reduce((sum, { transient }) => sum + transient, 0),
    devices,
    missing_members: [...missing].filter((name) => !answered.has(name)),
  };
}

/** The state of `latest`, with the totals of both servers. */
function joined(latest: DeviceEntry, other: DeviceEntry): DeviceEntry {
  const sum = (a: DeviceEntry["in"], b: DeviceEntry["in"]): DeviceEntry["in"] => ({
    msgs: a.msgs + b.msgs,
    bytes: a.bytes + b.bytes,
  });
  const [own, theirs] = [latest.spool, other.spool];
  return {
    ...latest,
    first_seen: ORDERS["first-seen"](latest, other) > 0 ? latest.first_seen : other.first_seen,
    // The first login at the second server was a reconnect too.
    reconnects: latest.reconnects + other.reconnects + 1,
    in: sum(latest.in, other.in),
    out: sum(latest.out, other.out),
    spool:
      own && theirs
        ? { ...own, ...sum(own, theirs), full: own.full || theirs.full }
        : (own ?? theirs),
  };
}
