/** Filters, sorts and prints the devices of a fleet that lives in streams. Every cell is escaped. */
import { roughDuration } from "../../../../../monitoring/link-status.ts";
import {
  countStates,
  expiryOf,
  silenceOf,
  type StreamDevice,
  streamDeviceStatus,
  type StreamFleet,
} from "../../../../../monitoring/roster/stream-device.ts";
import { CliError } from "../../../errors.ts";
import { bytes, commas } from "../../../text/output.ts";
import { aligned, stateText } from "../../../text/peer-text.ts";

type Order = (a: StreamDevice, b: StreamDevice) => number;

const byText = new Intl.Collator("en", { numeric: true }).compare;
const byName: Order = (a, b) => byText(a.name, b.name);
const RANKS = { offline: 0, unknown: 1, online: 2 };
const seenAt = ({ last_seen }: StreamDevice): number => Date.parse(last_seen ?? "") || 0;

/** Each order begins with the devices that most need attention. */
export const STREAM_ORDERS: Readonly<Record<string, Order>> = {
  state: (a, b) => RANKS[a.state] - RANKS[b.state],
  name: byName,
  version: (a, b) => byText(a.version ?? "", b.version ?? ""),
  "last-seen": (a, b) => seenAt(a) - seenAt(b),
  waiting: (a, b) => (b.waiting ?? -1) - (a.waiting ?? -1),
  spool: (a, b) => (b.backlog?.msgs ?? -1) - (a.backlog?.msgs ?? -1),
  discarded: (a, b) => (b.discarded ?? -1) - (a.discarded ?? -1),
  expires: (a, b) => expiryOf(a) - expiryOf(b) || 0,
};

export interface StreamSelection {
  readonly online?: boolean;
  readonly offline?: boolean;
  readonly expiring?: number;
  readonly sort?: string;
  readonly reverse?: boolean;
}

/** A device whose state is unknown may be offline, so `offline` selects it too. */
export function selectDevices(
  { devices, now }: StreamFleet,
  words: readonly string[],
  { online, offline, expiring, sort = "state", reverse }: StreamSelection,
): StreamDevice[] {
  const order = Object.hasOwn(STREAM_ORDERS, sort) ? STREAM_ORDERS[sort] : undefined;
  if (order === undefined)
    throw new CliError(`this list can be sorted by ${Object.keys(STREAM_ORDERS).join(", ")}`);
  const wanted = words.map((word) => word.toLowerCase());
  const found = devices.filter((device) => {
    const text = `${device.name} ${device.version ?? ""}`.toLowerCase();
    return (
      (device.state === "online" ? offline : online) !== true &&
      (expiring === undefined || expiryOf(device) <= now + expiring) &&
      wanted.every((word) => text.includes(word))
    );
  });
  found.sort((a, b) => order(a, b) || byName(a, b));
  return reverse === true ? found.toReversed() : found;
}

/** A column is left out if its cell is "" for every device. */
const COLUMNS: Readonly<Record<string, (device: StreamDevice, now: number) => string>> = {
  DEVICE: ({ name }) => name,
  VERSION: ({ version = "" }) => version,
  "LAST SEEN"(device, now) {
    const silence = silenceOf(device, now);
    return device.state === "online"
      ? "now"
      : silence === null
        ? ""
        : `${roughDuration(silence)} ago`;
  },
  WAITING: ({ waiting, queued = 0 }) =>
    `${waiting === undefined ? "unknown" : commas(waiting)}${queued > 0 ? ` (+${commas(queued)} on the device)` : ""}`,
  BACKLOG({ backlog }) {
    if (backlog === undefined) return "";
    const { msgs, bytes: size, oldest_age: age } = backlog;
    return msgs === 0 ? "0" : `${commas(msgs)} (${bytes(size)}, ${roughDuration(1000 * age)} old)`;
  },
  EXPIRES: (device) =>
    expiryOf(device) === Infinity ? "" : new Date(expiryOf(device)).toISOString().slice(0, 10),
  "LAST ERROR": ({ last_error = "" }) => last_error,
};

/** `devices` are those of the fleet that the filters have left. */
export function renderDevices(fleet: StreamFleet, devices: readonly StreamDevice[]): string {
  const { online, offline, unknown } = countStates(fleet.devices);
  const title = `${commas(online)} online, ${commas(offline)} offline${unknown === 0 ? "" : `, ${commas(unknown)} unknown`}`;
  if (fleet.devices.length === 0) return `${title}\nAdd a device with "frond fleet add NAME"`;
  if (devices.length === 0) return `${title}\nNo device matches`;
  const columns = Object.entries(COLUMNS).filter(([, cell]) =>
    devices.some((device) => cell(device, fleet.now) !== ""),
  );
  const rows = devices.map((device) => ({
    cells: columns.map(([, cell]) => cell(device, fleet.now) || "-"),
    state: stateText(streamDeviceStatus(device, fleet)),
  }));
  return [title, ...aligned([...columns.map(([heading]) => heading), "STATE"], rows)].join("\n");
}
