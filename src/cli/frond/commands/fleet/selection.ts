/** The filters and orders that both device lists have: the roster, and a fleet in streams. */
import { type Expiring, expiryOf } from "../../../../monitoring/roster/device-status.ts";
import { matchNames } from "../../../../office/manager/requests/name-patterns.ts";

export interface Listed extends Expiring {
  readonly name: string;
  readonly state: "online" | "offline" | "unknown";
  readonly version?: string | undefined;
  readonly last_seen?: string | undefined;
  readonly login?: string | undefined;
  readonly ip?: string;
  readonly hub_url?: string | undefined;
}

export type Order<Device> = (a: Device, b: Device) => number;

export interface Selection {
  readonly online?: boolean;
  readonly offline?: boolean;
  readonly expiring?: number;
  readonly sort?: string;
  readonly reverse?: boolean;
}

export const byText = new Intl.Collator("en", { numeric: true }).compare;

export const mostFirst =
  <Device>(amount: (device: Device) => number | undefined): Order<Device> =>
  (a, b) =>
    (amount(b) ?? -1) - (amount(a) ?? -1);

const RANKS = { offline: 0, unknown: 1, online: 2 };
const seenAt = ({ last_seen }: Listed): number => Date.parse(last_seen ?? "") || 0;

/** Each order begins with the devices that most need attention. */
export const SHARED_ORDERS = {
  state: (a, b) => RANKS[a.state] - RANKS[b.state],
  name: (a, b) => byText(a.name, b.name),
  version: (a, b) => byText(a.version ?? "", b.version ?? ""),
  "last-seen": (a, b) => seenAt(a) - seenAt(b),
  expires: (a, b) => expiryOf(a) - expiryOf(b) || 0,
} satisfies Record<string, Order<Listed>>;

export const expiryCell = (device: Expiring): string =>
  expiryOf(device) === Infinity ? "" : new Date(expiryOf(device)).toISOString().slice(0, 10);

/**
 * A device whose state is unknown may be offline, so `offline` selects it too. `shows` lets a word
 * also select by further texts of a device.
 */
export function selected<Device extends Listed>(
  { devices, now }: { readonly devices: readonly Device[]; readonly now: number },
  words: readonly string[],
  { online, offline, expiring, reverse }: Selection,
  order: Order<Device>,
  shows?: (device: Device, word: string) => boolean,
): Device[] {
  // A word with `*` names devices, as it does for a request.
  const patterns = words.filter((word) => word.includes("*"));
  const named = new Set(
    matchNames(
      patterns,
      devices.map(({ name }) => name),
    ).flat(),
  );
  const wanted = words.filter((word) => !word.includes("*")).map((word) => word.toLowerCase());
  const found = devices.filter((device) => {
    const { name, login, ip, hub_url, version, state } = device;
    const text = [name, login, ip, version].filter(Boolean).join(" ").toLowerCase();
    // Only a URL selects by the hub, or the name "pump" would select all devices of pumps.example.com.
    const isHub = (word: string): boolean =>
      word.includes("//") && hub_url?.toLowerCase().includes(word) === true;
    return (
      (state === "online" ? offline : online) !== true &&
      (expiring === undefined || expiryOf(device) <= now + expiring) &&
      (patterns.length === 0 || named.has(name)) &&
      wanted.every((word) => text.includes(word) || isHub(word) || shows?.(device, word) === true)
    );
  });
  found.sort((a, b) => order(a, b) || byText(a.name, b.name));
  return reverse === true ? found.toReversed() : found;
}
