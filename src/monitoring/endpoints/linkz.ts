/**
 * `/linkz` (Frond only) reports the state of every leaf link. Each configured remote is listed,
 * with its last error and next retry if it is down, followed by the incoming links and the
 * offline devices. The counters of a link that is down are null, not zero.
 */
import {
  type BaseEngine,
  each,
  finish,
  gather,
  type Link,
  type Millis,
  type Task,
  WIRE_ERRORS,
} from "../../core/index.ts";
import { sourcingEntries } from "../domains.ts";
import { roundTrip, dated, uptime } from "../formats.ts";
import { type JsonObject, omit } from "../json.ts";
import { type LinkHealth, linkHealth } from "../link-health.ts";
import type { RemoteEntry } from "../link-status.ts";
import { StreamsOfLinks } from "../link-streams.ts";
import { membersView } from "../members.ts";
import { type Query, queryText } from "../query.ts";
import { deviceCounts, deviceEntry, listDevices, movedSpools } from "../roster/devices.ts";
import { spoolJson, type SpoolView } from "../spools.ts";
import type { MonitorState, RemoteView } from "../state.ts";
import { leafLinks } from "../traffic.ts";
import { gatewaysView } from "./gatewayz.ts";
import { shapingJson, wireEntry } from "../link-bytes.ts";

const MINUTE: Millis = 60_000;

type LinkState = Pick<MonitorState, "now" | "spools" | "fleet"> & {
  readonly engine: BaseEngine;
  readonly jetstream?: MonitorState["jetstream"] | undefined;
};

export interface LinkzOptions {
  readonly account?: string;
}

export function linkzOptions(query: Query): LinkzOptions {
  return { account: queryText(query, "acc") };
}

export function* linkz(state: MonitorState, options: LinkzOptions = {}): Task<JsonObject> {
  const { account = "" } = options;
  const { engine } = state;
  const remotes = state.remotes.filter((remote) => account === "" || remote.account === account);
  const links = yield* leafLinks(engine, account);
  const caches = yield* cachesEntry(state, account);
  const bounds = yield* gather(engine.limits.reached, (one) =>
    account === "" || one.account === account
      ? { bound: one.bound, account: one.account, times: one.times, last: dated(state, one.last) }
      : undefined,
  );
  const held = yield* gather(engine.links, (link) => pausedProducer(state, link));
  const spools = new Map<Link | null, SpoolView>();
  yield* each(state.spools, (spool) => spools.set(spool.link, spool));
  const offline = yield* listDevices(state, { account, online: false });
  const streams = new Map<string, StreamsOfLinks>();
  for (const name of new Set([
    ...remotes.map((one) => one.account),
    ...links.map((one) => one.account.name),
  ]))
    streams.set(name, yield* streamsOfLinks(state, name));
  const accepted = yield* gather(links, (link): JsonObject | undefined =>
    link.leaf?.solicited === true
      ? undefined
      : {
          ...acceptedEntry(state, link, spools.get(link)),
          ...streams.get(link.account.name)?.of(link.leaf?.remoteDomain ?? ""),
        },
  );
  const { limit, used } = engine.limits.subscriptions;
  return {
    server_id: engine.options.serverId,
    server_name: engine.options.serverName,
    now: dated(state, state.now),
    up: remotes.filter((remote) => isUp(state, remote)).length,
    down: remotes.filter((remote) => isDown(state, remote)).length,
    unclean_stops: state.uncleanStops ?? 0,
    caches,
    subscription_memory: { max_bytes: Number.isFinite(limit) ? limit : undefined, bytes: used },
    bounds,
    held_back: held,
    remotes: remotes.map((remote) => remoteEntry(state, remote, streams.get(remote.account))),
    cluster: membersView(state),
    gateways: gatewaysView(state),
    accepted,
    devices: yield* deviceCounts(state, account),
    offline: yield* gather(offline, deviceEntry),
    spools: omit(yield* hubSpools(state, account)),
    sourcing: state.jetstream === null ? undefined : yield* sourcingEntries(state, account),
  };
}

function* streamsOfLinks({ jetstream }: LinkState, account: string): Task<StreamsOfLinks> {
  const found = new StreamsOfLinks();
  yield* each(jetstream?.account(account)?.streams() ?? [], (stream) => found.add(stream));
  return found;
}

function acceptedEntry(state: MonitorState, link: Link, spool?: SpoolView): JsonObject {
  const namesake = link.leaf?.namesake ?? null;
  return {
    since: dated(state, link.opened),
    uptime: uptime(state.now - link.opened),
    rtt: { last: roundTrip(link.rtt) },
    duplicate_name: namesake === null ? undefined : { server_id: namesake.id, ip: namesake.host },
    ...linkEntry(state, link),
    out: {
      msgs: link.outMsgs,
      bytes: link.outBytes,
      refused: link.leaf?.refusedOut ?? 0,
      dropped: link.paced?.droppedMsgs ?? 0,
      ...wireEntry(state.engine, link, "out"),
    },
    spool: spoolJson(spool),
  };
}

/** The spools for incoming leaf nodes, whether those are connected or not. */
function* hubSpools(state: MonitorState, account: string): Task<JsonObject[]> {
  const moved = yield* movedSpools(state);
  return yield* gather(state.spools, (one) =>
    one.remoteId === null && (account === "" || one.account === account)
      ? {
          peer: one.peer,
          account: one.account,
          link_id: one.link?.id ?? null,
          moved_to: moved.get(one),
          spool: spoolJson(one),
        }
      : undefined,
  );
}

/** The memory used under `max_cache_size`, and each account's evictions. */
function* cachesEntry({ engine }: MonitorState, account: string): Task<JsonObject> {
  const { caches } = engine.accounts;
  const accounts = yield* gather(caches.shares.values(), (share) =>
    (account === "" || share.account === account) && (share.used > 0 || share.evictions > 0)
      ? { account: share.account, bytes: share.used, evictions: share.evictions }
      : undefined,
  );
  return { max_bytes: caches.limit, bytes: caches.used, accounts };
}

/** Describes a producer that is paused for slow receivers, or was within the last minute. */
function pausedProducer(state: MonitorState, link: Link): JsonObject | undefined {
  const { waits } = link;
  if (waits === null || (!link.stalled && state.now - waits.last > MINUTE)) return undefined;
  return {
    id: link.id,
    kind: link.kind.shownAs,
    name: omit(link.name),
    account: link.account.name,
    waits_now: link.stalled,
    waited: roundTrip(waits.time),
    by: waits.by,
  };
}

/** A link that has been silent for this long counts as down once a second connection has failed. */
const MAX_SILENCE = 45_000;
/** A second connection that has brought no link in this time counts as failed. */
const STALLED_ATTEMPT = 30_000;

/** When a link fell silent that is still open but counts as down. Otherwise null. */
function silentSince({ now }: LinkState, remote: RemoteView): number | null {
  const { suspectSince, attempts, link } = remote;
  if (!suspectSince || !link?.paced) return null;
  const hasFailed = attempts > 0 || now - suspectSince >= STALLED_ATTEMPT;
  return hasFailed && now - link.paced.progressAt >= MAX_SILENCE ? link.paced.progressAt : null;
}

/** Whether a remote has a link whose hub answers. */
export function isUp(state: LinkState, remote: RemoteView): boolean {
  return remote.state === "up" && silentSince(state, remote) === null;
}

/** Whether a remote is enabled but not up. */
export function isDown(state: LinkState, remote: RemoteView): boolean {
  return remote.state !== "disabled" && !isUp(state, remote);
}

/** Whether the hub recently replaced this remote's link with another server of the same name. */
export function hasDuplicateName({ now }: LinkState, remote: RemoteView): boolean {
  const isRecent = remote.lastErrorAt !== null && now - remote.lastErrorAt < MINUTE;
  return isRecent && remote.lastError === WIRE_ERRORS.duplicateLeaf.text;
}

export function remoteAddress(remote: RemoteView): string {
  const { host, port } = remote.currentUrl;
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** The health of a remote, as `frond links` would show it. */
export function remoteHealth(state: LinkState, remote: RemoteView): LinkHealth {
  const streams = finish(streamsOfLinks(state, remote.account));
  const entry = remoteEntry(state, remote, streams) as unknown as RemoteEntry;
  return linkHealth(entry, dated(state, state.now));
}

function remoteEntry(state: LinkState, remote: RemoteView, streams?: StreamsOfLinks): JsonObject {
  const { link } = remote;
  const silent = silentSince(state, remote);
  return {
    id: remote.id,
    state: remote.state,
    since: dated(state, remote.since),
    in_state_for: uptime(state.now - remote.since),
    changed: dated(state, remote.changed),
    required: remote.required,
    url: `${remote.currentUrl.scheme}://${remoteAddress(remote)}`,
    urls: remote.urls,
    credentials: remote.credentials,
    last_error: omit(remote.lastError),
    last_error_at: remote.lastErrorAt === null ? undefined : dated(state, remote.lastErrorAt),
    last_error_text: omit(remote.lastErrorText),
    last_cause: remote.lastFailure?.cause,
    suspect_since: remote.suspectSince ? dated(state, remote.suspectSince) : undefined,
    silent_since: silent === null ? undefined : dated(state, silent),
    attempts: remote.attempts,
    next_retry: remote.nextRetry === null ? undefined : dated(state, remote.nextRetry),
    next_retry_in:
      remote.nextRetry === null ? undefined : roundTrip(Math.max(0, remote.nextRetry - state.now)),
    flaps: remote.flaps,
    duplicate_name: omit(hasDuplicateName(state, remote)),
    rtt: roundTrips(link, remote.rtts),
    ...(link === null ? { account: remote.account, link: null } : linkEntry(state, link)),
    out: {
      msgs: link?.outMsgs ?? null,
      bytes: link?.outBytes ?? null,
      refused: link?.leaf?.refusedOut ?? null,
      dropped: remote.dropped,
      unconfirmed: remote.unconfirmed,
      ...(link && wireEntry(state.engine, link, "out")),
    },
    spool: spoolJson(state.spools.find((spool) => spool.remoteId === remote.id)),
    fleet: state.fleet?.view(remote.id),
    ...streams?.of(null),
  };
}

function linkEntry(state: LinkState, link: Link): JsonObject {
  const { leaf, tls } = link;
  return {
    account: link.account.name,
    link: {
      id: link.id,
      ip: link.host,
      port: link.port,
      is_spoke: leaf?.isSpoke === true,
      is_isolated: leaf?.isolated === true,
      remote_server: leaf?.remoteName ?? "",
      remote_server_id: leaf?.remoteId ?? "",
      remote_account: omit(leaf?.remoteAccount),
      remote_cluster: omit(leaf?.remoteCluster),
      remote_domain: omit(leaf?.remoteDomain),
      authorized_user: omit(link.user?.authorizedUser),
      websocket: link.connectionType === "LEAFNODE_WS",
      compression: leaf?.compression ?? "not supported",
      tls:
        tls === null
          ? null
          : { version: tls.version, cipher_suite: tls.cipher, resumed: tls.isResumed },
      last_error: omit(leaf?.lastError),
      // Pending bytes wait in this server or its socket. In-flight bytes are sent but not
      // confirmed.
      pending_bytes: pendingBytes(link),
      in_flight_bytes: link.paced?.window.inFlight ?? 0,
      window_bytes: Math.round(link.paced?.window.bytes ?? 0),
      shaping: shapingJson(link),
      last_byte: dated(state, link.lastByte),
    },
    interest: { received: link.subs?.size ?? 0, announced: leaf?.announced ?? 0 },
    // `refused` counts the messages that permissions blocked.
    in: {
      msgs: link.inMsgs,
      bytes: link.inBytes,
      refused: leaf?.refusedIn ?? 0,
      ...wireEntry(state.engine, link, "in"),
    },
  };
}

export function pendingBytes(link: Link): number {
  return link.queued + (link.paced?.waiting(link) ?? 0);
}

function roundTrips(link: Link | null, rtts: readonly Millis[]): JsonObject {
  const { last, p50, p99 } = roundTripStats(link, rtts);
  const text = (value: Millis | null): string | null => (value === null ? null : roundTrip(value));
  return { last: text(last), p50: text(p50), p99: text(p99), samples: rtts.length };
}

/** Summarizes a remote's recent round-trip times. `rtts` has the newest last. */
export function roundTripStats(
  link: Link | null,
  rtts: readonly Millis[],
): { last: Millis | null; p50: Millis | null; p99: Millis | null } {
  const sorted = rtts.toSorted((a, b) => a - b);
  const last = link !== null && link.rtt > 0 ? link.rtt : rtts.at(-1);
  return { last: last ?? null, p50: percentile(sorted, 0.5), p99: percentile(sorted, 0.99) };
}

/** The nearest-rank percentile of a sorted list, or null if it is empty. */
function percentile(sorted: readonly Millis[], share: number): Millis | null {
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? null;
}
