/** Renders devices as a table. Their names come from peers, so every cell is escaped. */
import { printable } from "../../../../core/index.ts";
import { roughDuration } from "../../../../monitoring/link-status.ts";
import {
  type DeviceEntry,
  deviceStatus,
  type FleetzReport,
} from "../../../../monitoring/roster/device-status.ts";
import { bytes, colour, commas } from "../../text/output.ts";
import { aligned, stateText } from "../../text/peer-text.ts";
import { expiryCell } from "./selection.ts";

/** A column is left out if `cell` returns "" for every device. */
const COLUMNS: Readonly<Record<string, (device: DeviceEntry, report: FleetzReport) => string>> = {
  DEVICE: ({ name }) => name,
  ACCOUNT: (device) => device.account_name ?? device.account,
  LOGIN: ({ name, login = "" }) => (login === name ? "" : login),
  ADDRESS: ({ ip }) => ip,
  SERVER: ({ server }, report) => (server === report.server_name ? "" : server),
  VERSION: ({ version }) => version,
  "LAST SEEN": (device, { now }) =>
    `${roughDuration(Date.parse(now) - Date.parse(device.last_seen))} ago`,
  RECONNECTS: ({ reconnects }) => commas(reconnects),
  IN: (device) => bytes(device.in.bytes),
  OUT: (device) => bytes(device.out.bytes),
  SPOOL: ({ spool }) => (spool ? `${commas(spool.msgs)} (${bytes(spool.bytes)})` : ""),
  EXPIRES: expiryCell,
};

/** `devices` are those of the report that the filters have left. */
export function renderFleet(report: FleetzReport, devices: readonly DeviceEntry[]): string {
  const { online, offline, transient, now } = report;
  const apart = transient === 0 ? "" : `, ${commas(transient)} transient`;
  const name = colour("bold", printable(report.server_name));
  const isPartial = (report.missing_members ?? []).length > 0;
  const known = offline === 0 ? "" : ` (at least ${commas(offline)})`;
  const absent = isPartial ? `offline unknown${known}` : `${commas(offline)} offline`;
  const title = `${name}: ${commas(online)} online, ${absent}${apart}`;
  if (devices.length === 0) return online + offline === 0 ? title : `${title}\nNo device matches`;
  const columns = Object.entries(COLUMNS).filter(([, cell]) =>
    devices.some((device) => cell(device, report) !== ""),
  );
  const rows = devices.map((device) => ({
    cells: columns.map(([heading, cell]) => {
      const same = { LOGIN: device.login, SERVER: device.server }[heading];
      return cell(device, report) || same || "-";
    }),
    state: stateText(deviceStatus(device, now)),
  }));
  // Scripts find a column by its heading, so only a terminal gets the longer one.
  const headings = columns.map(([heading]) =>
    heading === "VERSION" && process.stdout.isTTY ? "NATS VERSION" : heading,
  );
  return [title, ...aligned([...headings, "STATE"], rows)].join("\n");
}
