/** Combines the rosters of several servers, and filters and sorts their devices. */
import {
  announcedName,
  type DeviceEntry,
  type FleetzReport,
} from "../../../../monitoring/roster/device-status.ts";
import {
  byText,
  mostFirst,
  type Order,
  selected,
  type Selection,
  SHARED_ORDERS,
} from "./selection.ts";

const bySpool = mostFirst<DeviceEntry>(({ spool }) => spool?.msgs);

export const ORDERS = {
  ...SHARED_ORDERS,
  account: (a, b) => byText(a.account_name ?? a.account, b.account_name ?? b.account),
  "first-seen": (a, b) => Date.parse(b.first_seen) - Date.parse(a.first_seen),
  reconnects: (a, b) => b.reconnects - a.reconnects,
  bytes: mostFirst<DeviceEntry>((device) => device.in.bytes + device.out.bytes),
  spool: bySpool,
  waiting: bySpool,
  discarded: mostFirst<DeviceEntry>(({ spool }) => spool?.discarded),
} satisfies Record<string, Order<DeviceEntry>>;

export interface RosterSelection extends Selection {
  readonly account?: string;
  readonly sort?: keyof typeof ORDERS;
}

export function select(
  report: FleetzReport,
  words: readonly string[],
  flags: RosterSelection,
): DeviceEntry[] {
  const devices = report.devices
    .filter(({ account, account_name }) =>
      [undefined, account, account_name].includes(flags.account),
    )
    .sort(ORDERS.account);
  return selected(
    { devices, now: Date.parse(report.now) },
    words,
    flags,
    ORDERS[flags.sort ?? "state"],
  );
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
    missing_members: [...missing.difference(answered)],
  };
}

/** The state of `latest`, with the totals of both servers. */
function joined(latest: DeviceEntry, other: DeviceEntry): DeviceEntry {
  const sum = (a: DeviceEntry["in"], b: DeviceEntry["in"]): DeviceEntry["in"] => ({
    msgs: a.msgs + b.msgs,
    bytes: a.bytes + b.bytes,
  });
  const [own, theirs] = [latest.spool, other.spool];
  const discarded = (own?.discarded ?? 0) + (theirs?.discarded ?? 0);
  return {
    ...latest,
    first_seen: ORDERS["first-seen"](latest, other) > 0 ? latest.first_seen : other.first_seen,
    // The first login at the second server was a reconnect too.
    reconnects: latest.reconnects + other.reconnects + 1,
    in: sum(latest.in, other.in),
    out: sum(latest.out, other.out),
    spool:
      own && theirs
        ? {
            ...own,
            ...sum(own, theirs),
            full: own.full || theirs.full,
            ...(discarded > 0 && { discarded }),
          }
        : (own ?? theirs),
  };
}
