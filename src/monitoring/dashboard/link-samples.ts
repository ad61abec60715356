/** Turns a `/linkz` report, of this server or another, into one sample per link of any kind. */
import { each, gather, parseDuration, sizeText, type Task } from "../../core/index.ts";
import {
  absentLeafText,
  isErrorOld,
  linkHealth,
  lossCauses,
  type SpoolHealth,
  spoolHealth,
} from "../link-health.ts";
import {
  type AcceptedEntry,
  type LinkzReport,
  type RemoteEntry,
  roughDuration,
  shortCause,
  type SpoolEntry,
  type WireEntry,
} from "../link-status.ts";
import { type DeviceEntry, deviceStatus } from "../roster/device-status.ts";
import { linkKey, remoteKey } from "./background-samples.ts";
import type { Flow, LinkKind, LinkRow } from "./views.ts";

const TOP_SUBJECTS = 5;

export interface LinkSample extends Omit<LinkRow, "rates"> {
  /** The counters of the current connection, or null while there is none. */
  readonly totals: Flow | null;
}

interface Counts {
  readonly msgs?: number | null | undefined;
  readonly bytes?: number | null | undefined;
}

interface PeerEntry {
  readonly name: string;
  readonly state: string;
  readonly since?: string;
  readonly rtt?: string;
  readonly in?: Counts;
  readonly out?: Counts;
}

interface Dialled {
  readonly attempts: number;
  readonly last_error?: string;
}

export interface FullReport extends LinkzReport {
  readonly cluster?: {
    readonly members: readonly (PeerEntry & { readonly ip?: string })[];
    readonly dialled: readonly (Dialled & { readonly address: string })[];
  };
  readonly gateways?: readonly (PeerEntry & Dialled & { readonly urls: readonly string[] })[];
}

export function flowOf(received: Counts | undefined, sent: Counts | undefined): Flow {
  return {
    msgsIn: received?.msgs ?? 0,
    msgsOut: sent?.msgs ?? 0,
    bytesIn: received?.bytes ?? 0,
    bytesOut: sent?.bytes ?? 0,
  };
}

/** A link that is up, of which only the name is known. */
export function plainSample(kind: LinkKind, name: string, account = ""): LinkSample {
  return {
    key: linkKey(kind, account, name),
    kind,
    remoteId: null,
    name,
    address: "",
    account,
    accountName: account,
    level: "up",
    status: "Up",
    error: "",
    rtt: null,
    totals: null,
    spool: null,
    details: [],
  };
}

export function* linkSamples(report: FullReport): Task<LinkSample[]> {
  const { now } = report;
  const samples = yield* gather(report.remotes, (entry) => remoteSample(entry, now));
  const keys = new Set<string>();
  const peers = new Map<number | null | undefined, string>();
  yield* each(report.spools ?? [], ({ link_id: id, peer }) => peers.set(id, peer));
  yield* each(report.accepted, (entry) => {
    const sample = { ...leafSample(entry, now), spoolPeer: peers.get(entry.link.id) };
    // One leaf node can have several links into the same account.
    samples.push(keys.has(sample.key) ? { ...sample, key: sample.key + entry.link.id } : sample);
    keys.add(sample.key);
  });
  const unused = new Map<string, { spool: SpoolEntry; sample: LinkSample }>();
  yield* each(report.spools ?? [], ({ peer, account, link_id: id, moved_to: member, spool }) => {
    const absent = { ...plainSample("leaf", peer, account), spoolPeer: peer };
    if (typeof id === "number" || keys.has(absent.key)) return;
    if (member !== undefined && spool.msgs === 0) return;
    const sample: LinkSample =
      member === undefined
        ? { ...absent, level: "down", status: "Not connected" }
        : { ...absent, level: "warning", status: `Connected to ${member}, but its spool is here` };
    unused.set(absent.key, { spool, sample });
  });
  const claimed = new Set<string>();
  yield* each(report.offline ?? [], (device) => {
    const key = device.spool ? linkKey("leaf", device.account, device.spool.peer) : "";
    const outage = Date.parse(now) - Date.parse(device.since);
    const offline = { ...offlineSample(device, now), spoolPeer: device.spool?.peer };
    const sample = withWaitingSpool(offline, unused.get(key)?.spool, outage);
    claimed.add(key);
    // A browser tab may use the name of an offline device.
    if (!keys.has(sample.key)) samples.push(sample);
    keys.add(sample.key);
  });
  yield* each(unused, ([key, { spool, sample }]) => {
    if (!claimed.has(key) && !keys.has(key)) samples.push(withWaitingSpool(sample, spool, 0));
  });
  return [...samples, ...routeSamples(report), ...gatewaySamples(report)];
}

/** Adds the hub's spool to the sample of a leaf node that is not connected. */
function withWaitingSpool(
  sample: LinkSample,
  spool: SpoolEntry | undefined,
  outage: number,
): LinkSample {
  if (spool === undefined) return sample;
  const health = spoolHealth(spool, outage);
  return {
    ...sample,
    status: absentLeafText(sample.status, health),
    spool: sizeOf(spool, health),
    details: [...lossDetails(health, 0), ...sample.details],
  };
}

function lossDetails(spool: SpoolHealth | null, dropped: number): LinkSample["details"] {
  const losses = [...(spool?.losses ?? [])];
  if (dropped > 0) losses.push({ cause: "dropped", count: dropped, text: "dropped by the link" });
  const {
    msgs = 0,
    oldestAge = 0,
    discardsIn = null,
    isLosing = false,
    isFull = false,
  } = spool ?? {};
  const forecast =
    discardsIn === null ? "" : `In ${roughDuration(discardsIn)} (${spool?.nextLimit})`;
  return [
    ["Messages lost", lossCauses({ losses }) || "0"],
    ["Oldest message", msgs > 0 ? `${roughDuration(oldestAge)} old` : ""],
    ["Discarding begins", isLosing || isFull ? "" : forecast],
  ];
}

function offlineSample(device: DeviceEntry, now: string): LinkSample {
  return {
    ...plainSample("leaf", device.name, device.account),
    accountName: device.account_name ?? device.account,
    address: `${device.ip}:${device.port}`,
    level: "down",
    status: deviceStatus(device, now).text,
    error: device.close_reason ?? "",
    errorAt: device.since,
    details: [
      ["Login", device.login ?? ""],
      ["Reconnects", String(device.reconnects)],
    ],
  };
}

function leafSample(entry: RemoteEntry | AcceptedEntry, now: string): LinkSample {
  const { link, out } = entry;
  const { level, text, spool, dropped } = linkHealth(entry, now);
  const isUp = level === "up" || level === "warning";
  return {
    ...plainSample("leaf", link?.remote_server ?? "", entry.account),
    address: link ? `${link.ip}:${link.port}` : "",
    level,
    status: text,
    rtt: isUp ? millis(entry.rtt.last) : null,
    totals: isUp ? flowOf(entry.in, out) : null,
    spool: entry.spool && spool ? sizeOf(entry.spool, spool) : null,
    details: [
      ...lossDetails(spool, dropped),
      ["Sent and never confirmed", String(out.unconfirmed || "")],
      ["Pending bytes", String(link?.pending_bytes ?? 0)],
      ["Blocked by permissions", String((entry.in?.refused ?? 0) + (out.refused ?? 0))],
      ["Spooled messages refused", String(entry.spool?.refused || "")],
      ["Replaced by newer values", String(entry.spool?.replaced || "")],
      ...wireDetails("sent", out),
      ...wireDetails("received", entry.in),
    ],
  };
}

function wireDetails(way: string, entry: Partial<WireEntry> = {}): LinkSample["details"] {
  const { wire_bytes: bytes, compression_ratio: ratio = 1, top_subjects: top = [] } = entry;
  if (bytes === undefined) return [];
  const subjects = top
    .slice(0, TOP_SUBJECTS)
    .map((one) => `${one.subject} (${sizeText(one.bytes)})`);
  return [
    [`Wire bytes ${way}`, `${sizeText(bytes)}, compression ratio ${ratio}`],
    [`Costliest subjects ${way}`, subjects.join(", ") || "None"],
  ];
}

function remoteSample(entry: RemoteEntry, now: string): LinkSample {
  const sample = leafSample(entry, now);
  const address = entry.url.replace(/^\w[\w-]*:\/\//, "");
  return {
    ...sample,
    key: remoteKey(entry.id),
    kind: "remote",
    remoteId: entry.id,
    name: sample.name || address,
    address,
    error: entry.last_error ?? "",
    errorAt: entry.last_error_at,
    isErrorOld: isErrorOld(entry),
    details: [
      ...sample.details,
      ["Failed attempts", String(entry.attempts)],
      ["Connections lost", String(entry.flaps)],
    ],
  };
}

function routeSamples({ cluster, now }: FullReport): LinkSample[] {
  const members = (cluster?.members ?? []).map((member): LinkSample => {
    const sample = { ...upSample("route", member, now), address: member.ip ?? "" };
    if (member.state === "up") return sample;
    return { ...sample, level: "warning", status: "Some of its connections are not up yet" };
  });
  // Each connection of a route's pool dials by itself.
  const failing = new Map(
    (cluster?.dialled ?? []).filter((one) => one.last_error).map((one) => [one.address, one]),
  );
  return [
    ...members,
    ...[...failing].map(([address, one]) => downSample("route", address, address, one)),
  ];
}

function gatewaySamples({ gateways = [], now }: FullReport): LinkSample[] {
  return gateways.map((gateway) => {
    const address = gateway.urls[0] ?? "";
    return gateway.state === "up"
      ? { ...upSample("gateway", gateway, now), address }
      : downSample("gateway", gateway.name, address, gateway);
  });
}

function upSample(kind: LinkKind, entry: PeerEntry, now: string): LinkSample {
  return {
    ...plainSample(kind, entry.name),
    status: `Up for ${roughDuration(Date.parse(now) - Date.parse(entry.since ?? now))}`,
    rtt: millis(entry.rtt),
    totals: flowOf(entry.in, entry.out),
  };
}

function downSample(kind: LinkKind, name: string, address: string, dial: Dialled): LinkSample {
  const error = dial.last_error ?? "";
  return {
    ...plainSample(kind, name),
    address,
    level: "down",
    status:
      error === "" ? "Down. Connecting now" : `Down: ${shortCause(error, "the other server")}`,
    error,
    details: [["Failed attempts", String(dial.attempts)]],
  };
}

function sizeOf({ msgs, bytes, limits, error }: SpoolEntry, health: SpoolHealth): LinkRow["spool"] {
  const [maxMsgs, maxBytes] = [limits?.max_msgs ?? 0, limits?.max_bytes ?? 0];
  const stopped = error === undefined ? "full" : "failing";
  const alarm = health.alarm === "" ? null : health.isLosing ? "losing" : stopped;
  return { msgs, bytes, maxMsgs, maxBytes, lost: health.lost, alarm };
}

/** Null for a round trip that has not been measured. */
function millis(duration: string | null | undefined): number | null {
  const value = parseDuration(duration ?? "");
  return typeof value === "number" && value > 0 ? value : null;
}
