/** Reads the roster: combines what it remembers of each device with its open links and its spool. */
import { each, gather, type Link, rfc3339, type Task, wallTime } from "../../core/index.ts";
import { omit } from "../json.ts";
import type { SpoolView } from "../spools.ts";
import type { MonitorState } from "../state.ts";
import { announcedName, type DeviceCounts, type DeviceEntry } from "./device-status.ts";
import type { Device } from "./device.ts";

/** The traffic counters cover only the links that have closed. `server` is "" for this server. */
export interface KnownDevice extends Omit<Device, "online" | "spool"> {
  /** The proven identity of its latest login, such as `user:pump-1`. */
  readonly identity: string;
  readonly links: readonly Link[];
  /** The ID of the other cluster member that reports it as connected, or "". */
  readonly member: string;
}

export interface RosterView {
  devices(): Iterable<KnownDevice>;
  /** By account, the number of incoming leaf links that belong to no listed device. */
  readonly transient: ReadonlyMap<string, number>;
  /** The other cluster members that keep a roster. */
  readonly members: { readonly names: readonly string[]; readonly missing: readonly string[] };
}

export interface DeviceFilter {
  /** "" or absent for all accounts. */
  readonly account?: string | undefined;
  readonly online?: boolean | undefined;
}

export const isOnline = ({ links, member }: KnownDevice): boolean =>
  links.length > 0 || member !== "";

/** The devices in the order in which the roster holds them. */
export function* listDevices(state: MonitorState, filter: DeviceFilter = {}): Task<Device[]> {
  const { account = "", online } = filter;
  const found = yield* gather(state.roster.devices(), (known) =>
    (account === "" || known.account === account) && online !== !isOnline(known)
      ? known
      : undefined,
  );
  if (found.length === 0) return [];
  const spoolOf = yield* spoolFinder(state.spools);
  return yield* gather(found, (known) => deviceOf(state, known, spoolOf(known)));
}

export function* deviceCounts({ roster }: MonitorState, account = ""): Task<DeviceCounts> {
  const counts = { online: 0, offline: 0, transient: 0 };
  yield* each(roster.devices(), (known) => {
    if (account === "" || known.account === account)
      counts[isOnline(known) ? "online" : "offline"]++;
  });
  yield* each(roster.transient, ([name, count]) => {
    if (account === "" || name === account) counts.transient += count;
  });
  return counts;
}

/** The unused spools whose device is connected to another cluster member, with that member's name. */
export function* movedSpools(state: MonitorState): Task<Map<SpoolView | undefined, string>> {
  const servers = new Map<SpoolView | undefined, string>();
  const moved = yield* gather(state.roster.devices(), (one) => (one.member ? one : undefined));
  if (moved.length === 0) return servers;
  const spoolOf = yield* spoolFinder(state.spools);
  yield* each(moved, (known) => servers.set(spoolOf(known), known.server));
  return servers;
}

/** A spool that no link uses belongs to the device whose login or name it is configured for. */
function* spoolFinder(
  spools: readonly SpoolView[],
): Task<(known: KnownDevice) => SpoolView | undefined> {
  const byLink = new Map<Link | undefined, SpoolView>();
  const byPeer = new Map<string, SpoolView>();
  yield* each(spools, (spool) => {
    if (spool.link !== null) byLink.set(spool.link, spool);
    else if (spool.remoteId === null) byPeer.set(`${spool.account} ${spool.peer}`, spool);
  });
  return (known) => {
    const { links, account, identity, login } = known;
    if (links.length > 0) return links.map((link) => byLink.get(link)).find(Boolean);
    if (byPeer.size === 0) return undefined;
    const name = announcedName(known);
    const user = `user ${identity.slice(identity.indexOf(":") + 1)}`;
    const peers = [`${user}, leaf ${name}`, user, `leaf ${name}`, `user ${login}`];
    return peers.map((peer) => byPeer.get(`${account} ${peer}`)).find(Boolean);
  };
}

function deviceOf({ engine }: MonitorState, known: KnownDevice, spool?: SpoolView): Device {
  let { lastSeen, inMsgs, inBytes, outMsgs, outBytes } = known;
  for (const link of known.links) {
    lastSeen = Math.max(lastSeen, Math.floor(engine.world.date(link.lastByte)));
    inMsgs += link.inMsgs;
    inBytes += link.inBytes;
    outMsgs += link.outMsgs;
    outBytes += link.outBytes;
  }
  const waiting = spool?.state;
  const discarded = Object.values<number>(waiting?.discarded ?? {}).reduce(
    (sum, count) => sum + count,
    0,
  );
  return {
    name: known.name,
    account: known.account,
    accountName: known.accountName,
    login: known.login,
    online: isOnline(known),
    server: known.server || engine.options.serverName,
    ip: known.ip,
    port: known.port,
    version: known.version,
    firstSeen: known.firstSeen,
    lastSeen,
    since: known.since,
    closeReason: known.closeReason,
    ...(known.refusal && { refusal: known.refusal, refusedAt: known.refusedAt ?? 0 }),
    reconnects: known.reconnects,
    inMsgs,
    inBytes,
    outMsgs,
    outBytes,
    spool:
      spool && waiting
        ? {
            peer: spool.peer,
            msgs: waiting.msgs,
            bytes: waiting.bytes,
            full: waiting.isFull,
            ...(discarded > 0 && { discarded }),
          }
        : null,
    jwtExpires: known.jwtExpires,
    certExpires: known.certExpires,
  };
}

const dateText = (date: number): string => rfc3339(wallTime(date));

export function deviceEntry(device: Device): DeviceEntry {
  const { jwtExpires, certExpires } = device;
  return {
    name: device.name,
    account: device.account,
    account_name: omit(device.accountName),
    login: omit(device.login),
    state: device.online ? "online" : "offline",
    since: dateText(device.since),
    server: device.server,
    ip: device.ip,
    port: device.port,
    version: device.version,
    first_seen: dateText(device.firstSeen),
    last_seen: dateText(device.lastSeen),
    close_reason: omit(device.closeReason),
    refusal: device.refusal,
    refused_at: device.refusedAt === undefined ? undefined : dateText(device.refusedAt),
    reconnects: device.reconnects,
    in: { msgs: device.inMsgs, bytes: device.inBytes },
    out: { msgs: device.outMsgs, bytes: device.outBytes },
    spool: device.spool === null ? undefined : { ...device.spool },
    jwt_expires: jwtExpires === null ? undefined : dateText(jwtExpires),
    cert_expires: certExpires === null ? undefined : dateText(certExpires),
  };
}
