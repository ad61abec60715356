/** The dashboard's list of devices. Without a filter, only the rows of one page are described in words. */
import { sorted, type Task } from "../../core/index.ts";
import { MonitorError, type Query, queryBool, queryText } from "../query.ts";
import { deviceStatus } from "../roster/device-status.ts";
import type { Device } from "../roster/device.ts";
import { deviceCounts, deviceEntry, listDevices } from "../roster/devices.ts";
import { dated } from "../formats.ts";
import type { MonitorState } from "../state.ts";
import { compareNames, matching, pageOf } from "./paging.ts";
import type { Views } from "./views.ts";

const expiryOf = ({ jwtExpires, certExpires }: Device): number =>
  Math.min(jwtExpires ?? Number.MAX_VALUE, certExpires ?? Number.MAX_VALUE);

/** Devices that compare as equal are ordered by name. */
const ORDERS: Readonly<Record<string, (a: Device, b: Device) => number>> = {
  state: (a, b) => Number(a.online) - Number(b.online),
  name: (a, b) => compareNames(a.name, b.name),
  account: (a, b) => compareNames(a.accountName || a.account, b.accountName || b.account),
  silence: (a, b) => b.lastSeen - a.lastSeen,
  reconnects: (a, b) => a.reconnects - b.reconnects,
  bytes: (a, b) => a.inBytes + a.outBytes - b.inBytes - b.outBytes,
  spool: (a, b) => (a.spool?.msgs ?? -1) - (b.spool?.msgs ?? -1),
  expires: (a, b) => expiryOf(a) - expiryOf(b),
};

export function* devices(state: MonitorState, query: Query): Task<Views["devices"]> {
  const column = queryText(query, "sort") || "state";
  const order = Object.hasOwn(ORDERS, column) ? ORDERS[column] : undefined;
  if (order === undefined) throw new MonitorError(400, `devices cannot be sorted by ${column}`);
  const now = dated(state, state.now);
  const statusOf = (device: Device) => deviceStatus(deviceEntry(device), now);
  const found = yield* matching(
    yield* listDevices(state),
    query,
    (one) => {
      const { name, account, accountName, login, ip, version, online } = one;
      return `${name} ${accountName || account} ${login} ${ip} ${version} ${online ? "online" : "offline"}`;
    },
    (one) => statusOf(one).text,
  );
  const sign = queryBool(query, "descending") ? -1 : 1;
  const page = pageOf(
    yield* sorted(found, (a, b) => sign * order(a, b) || compareNames(a.name, b.name)),
    query,
  );
  const date = state.engine.world.date(state.now);
  const rows = page.rows.map((device) => {
    const { level, text } = statusOf(device);
    const expiresIn = expiryOf(device) === Number.MAX_VALUE ? null : expiryOf(device) - date;
    return { ...device, level, status: text, expiresIn, silence: date - device.lastSeen };
  });
  const missingMembers = state.roster.members.missing;
  return { ...page, rows, ...(yield* deviceCounts(state)), missingMembers };
}
