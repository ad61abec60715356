/** The `frond_*` metrics: remotes, incoming links, devices, spools, mirrors and sources, and the process. */
import { DistinctLabels, labelSet } from "../../core/bytes/prometheus.ts";
import { DIALLER_STATES } from "../../core/links/dialler.ts";
import { each, type Link, type Task } from "../../core/index.ts";
import { hasDuplicateName, isUp, pendingBytes } from "../endpoints/linkz.ts";
import { seconds } from "../formats.ts";
import { listDevices } from "../roster/devices.ts";
import type { SpoolView } from "../spools.ts";
import type { RemoteView } from "../state.ts";
import type { Labels, Scrape } from "./scrape.ts";
import { compressionRatio, topSubjects, wireTraffic } from "../link-bytes.ts";

/** Every metric's help text, by its name after `frond_`. Names that end in `_total` are counters. */
const HELP = {
  link_up: "1 if the remote is connected, and its hub answers.",
  link_suspect: "1 if the link is open, but the hub does not answer.",
  link_state: "1 for the current state of the remote, 0 for the others.",
  link_enabled: "0 if the remote is disabled or stopped.",
  link_required: "1 if the remote is configured as required.",
  link_change_age_seconds: "Time since the remote came up, went down, or was disabled or enabled.",
  link_attempts: "Failed attempts since the remote was last up.",
  link_flaps_total: "How often the link went down after it was up.",
  link_duplicate_name: "1 if a server of the same name replaced the link in the last minute.",
  link_rtt_seconds: "The last round-trip time. Absent while the link is down.",
  link_in_messages_total: "Messages received, over all connections of the remote.",
  link_out_messages_total: "Messages sent, over all connections of the remote.",
  link_in_bytes_total: "Payload bytes received, over all connections of the remote.",
  link_out_bytes_total: "Payload bytes sent, over all connections of the remote.",
  link_in_wire_bytes_total: "TCP payload received, over all connections of the remote.",
  link_out_wire_bytes_total: "TCP payload sent, over all connections of the remote.",
  link_in_compression_ratio: "Protocol bytes received for each byte on the wire.",
  link_out_compression_ratio: "Protocol bytes sent for each byte on the wire.",
  link_subject_bytes: "The uncompressed bytes of the connection's costliest subjects.",
  link_dropped_messages_total: "Messages dropped because the link's buffer was full.",
  link_unconfirmed_messages_total:
    "Unspooled messages whose link ended before the hub confirmed them.",
  link_pending_bytes: "Bytes that wait to be sent.",
  link_spool_messages: "Messages in the spool.",
  link_spool_bytes: "Bytes in the spool.",
  link_spool_max_messages: "The spool's max_msgs. Absent without that limit.",
  link_spool_max_bytes: "The spool's max_bytes. Absent without that limit.",
  link_spool_oldest_age_seconds: "The age of the oldest message in the spool.",
  link_spool_discards_in_seconds:
    "Time until the backlog reaches a limit at its present rate. Absent if it will not.",
  link_spool_full: "1 if the spool is full.",
  link_spool_failing: "1 if the spool cannot be written.",
  link_spool_resent_messages_total: "Messages that the spool sent again.",
  link_spool_replaced_messages_total: "Messages that a newer one replaced in the spool.",
  link_spool_refused_messages_total:
    "Times that a stream refused a spooled message or did not answer.",
  link_spool_discarded_messages_total: "Messages that the spool discarded, by reason.",
  leaf_pending_bytes: "Bytes that wait to be sent on an incoming link.",
  leaf_dropped_messages_total: "Messages dropped because an incoming link's buffer was full.",
  leaf_in_wire_bytes_total: "TCP payload received on an incoming link.",
  leaf_out_wire_bytes_total: "TCP payload sent on an incoming link.",
  leaf_in_compression_ratio: "Protocol bytes received for each byte on an incoming link's wire.",
  leaf_out_compression_ratio: "Protocol bytes sent for each byte on an incoming link's wire.",
  leaf_subject_bytes: "The uncompressed bytes of an incoming link's costliest subjects.",
  leaf_duplicate_names: "Incoming links whose server_name another running server also uses.",
  devices: "The devices of an account that are online or offline, and its transient leaf nodes.",
  roster_missing_members: "Disconnected cluster members, whose offline devices are not counted.",
  front_cut_off: "1 if this front refuses leaf nodes, because it reaches no JetStream member.",
  front_jetstream_members: "The JetStream members to which this front has a route.",
  front_paused_links: "The leaf links whose backlogs wait, because the stream is behind.",
  device_up: "1 if the device is connected to this server or to another cluster member.",
  device_last_seen_age_seconds: "Time since an offline device last sent anything.",
  device_credentials_left_seconds: "Time until the device's JWT or certificate expires.",
  sourcing_lag_messages: "Messages that a mirror or source is behind. Absent before first contact.",
  sourcing_last_heard_age_seconds: "Time since a mirror or source last heard from its origin.",
  sourcing_unreachable: "1 if the origin of a mirror or source does not answer.",
  sourcing_diverged: "1 if a mirror has stopped, because its origin was restored or recreated.",
  limit_reached_total: "How often a limit was reached, by limit and account.",
  heap_used_bytes: "The JavaScript heap in use.",
  heap_total_bytes: "The JavaScript heap that is allocated.",
  heap_limit_bytes: "The size at which the JavaScript heap is out of memory.",
  event_loop_delay_p50_seconds:
    "The median delay of the event loop in the last one to two minutes.",
  event_loop_delay_p99_seconds: "The 99th percentile of that delay.",
  event_loop_delay_max_seconds: "The longest such delay.",
} as const;

type Name = keyof typeof HELP;

/** Each subject is a time series, so links show few, and a hub with many links shows none. */
const TOP_SUBJECTS = 5;
const MAX_LINKS_WITH_SUBJECTS = 100;

function labelsOf({ serverNameLabel }: Scrape, labels: Labels = {}): string {
  return labelSet(labels, serverNameLabel);
}

/** The full names, so that a sample allocates no name. */
const FULL_NAMES = new Map(Object.keys(HELP).map((name) => [name, `frond_${name}`]));

function add(
  { out }: Scrape,
  labels: string,
  values: Partial<Record<Name, number | boolean | null>>,
): void {
  let name: Name;
  for (name in values) {
    const type = name.endsWith("_total") ? "counter" : "gauge";
    out.metric(FULL_NAMES.get(name) ?? "", type, HELP[name]).add(labels, values[name] ?? null);
  }
}

/** `leaves` are the leaf links that are up. */
export function* linkMetrics(scrape: Scrape, leaves: readonly Link[]): Task {
  const { remotes, spools } = scrape.state;
  const labelsById = new Map<number | null, string>();
  const distinct = new DistinctLabels();
  for (const remote of remotes) {
    const labels = labelsOf(scrape, {
      remote: remote.id,
      account: remote.account,
      url: stableUrl(remote),
    });
    labelsById.set(remote.id, labels);
    addRemote(scrape, labels, remote);
    yield;
  }
  for (const spool of spools) {
    const { remoteId, account, peer } = spool;
    const labels = labelsById.get(remoteId) ?? distinct.of(labelsOf(scrape, { account, peer }));
    addSpool(scrape, labels, spool);
    yield;
  }
  let duplicates = 0;
  for (const link of leaves) {
    if (link.leaf === null || link.leaf.solicited) continue;
    if (link.leaf.namesake !== null) duplicates++;
    if (!scrape.hasLeaves) continue;
    const labels = { account: link.account.name, name: link.name, ...scrape.addressOf(link) };
    const own = distinct.of(labelsOf(scrape, labels));
    const wire = wireTraffic(scrape.state.engine, link);
    if (leaves.length <= MAX_LINKS_WITH_SUBJECTS)
      addSubjects(scrape, own, link, "leaf_subject_bytes");
    add(scrape, own, {
      leaf_in_wire_bytes_total: wire.in.wire,
      leaf_out_wire_bytes_total: wire.out.wire,
      leaf_in_compression_ratio: compressionRatio(wire.in),
      leaf_out_compression_ratio: compressionRatio(wire.out),
      leaf_pending_bytes: pendingBytes(link),
      leaf_dropped_messages_total: link.paced?.droppedMsgs ?? 0,
    });
    yield;
  }
  add(scrape, labelsOf(scrape), { leaf_duplicate_names: duplicates });
}

export function* deviceMetrics(scrape: Scrape): Task {
  const { engine, now, roster, front } = scrape.state;
  if (front) {
    const values = {
      front_cut_off: front.fault !== null,
      front_jetstream_members: front.members,
      front_paused_links: front.pausedLinks,
    };
    add(scrape, labelsOf(scrape), values);
  }
  const date = engine.world.date(now);
  const counts = new Map<string, Record<"online" | "offline" | "transient", number>>();
  const count = (account: string, state: "online" | "offline" | "transient", by = 1): void => {
    const own = counts.get(account) ?? { online: 0, offline: 0, transient: 0 };
    own[state] += by;
    counts.set(account, own);
  };
  const distinct = new DistinctLabels();
  yield* each(yield* listDevices(scrape.state), (device) => {
    const { account, name, online, lastSeen, jwtExpires, certExpires } = device;
    count(account, online ? "online" : "offline");
    const left = Math.min(jwtExpires ?? Infinity, certExpires ?? Infinity) - date;
    add(scrape, distinct.of(labelsOf(scrape, { account, name })), {
      device_up: online,
      device_last_seen_age_seconds: online
        ? null
        : Math.max(0, Math.floor(seconds(date - lastSeen))),
      device_credentials_left_seconds: left === Infinity ? null : Math.floor(seconds(left)),
    });
  });
  yield* each(roster.transient, ([account, links]) => count(account, "transient", links));
  const { missing, names } = roster.members;
  if (counts.size > 0 || names.length > 0)
    add(scrape, labelsOf(scrape), { roster_missing_members: missing.length });
  yield* each(counts, ([account, own]) => {
    for (const [state, devices] of Object.entries(own))
      add(scrape, labelsOf(scrape, { account, state }), { devices });
  });
}

/** The first configured URL without its login, because the current URL changes between attempts. */
function stableUrl({ configuredUrls: [first = ""] }: RemoteView): string {
  return first.replace(/^([a-z-]+:\/\/)?.*@/i, "$1");
}

function addRemote(scrape: Scrape, labels: string, remote: RemoteView): void {
  const { link, state, traffic, wireTraffic: wire } = remote;
  const isMeasured = state === "up" && link !== null && link.rtt > 0;
  add(scrape, labels, {
    link_up: isUp(scrape.state, remote),
    link_suspect: Boolean(remote.suspectSince),
    link_enabled: state !== "disabled" && state !== "stopped",
    link_required: remote.required,
    link_change_age_seconds: Math.max(0, Math.floor(seconds(scrape.state.now - remote.changed))),
    link_attempts: remote.attempts,
    link_flaps_total: remote.flaps,
    link_duplicate_name: hasDuplicateName(scrape.state, remote),
    link_rtt_seconds: isMeasured ? seconds(link.rtt) : null,
    link_in_messages_total: traffic.inMsgs,
    link_out_messages_total: traffic.outMsgs,
    link_in_bytes_total: traffic.inBytes,
    link_out_bytes_total: traffic.outBytes,
    link_in_wire_bytes_total: wire.in.wire,
    link_out_wire_bytes_total: wire.out.wire,
    link_in_compression_ratio: compressionRatio(wire.in),
    link_out_compression_ratio: compressionRatio(wire.out),
    link_dropped_messages_total: remote.dropped,
    link_unconfirmed_messages_total: remote.unconfirmed ?? 0,
    link_pending_bytes: link === null ? 0 : pendingBytes(link),
  });
  if (link !== null) addSubjects(scrape, labels, link, "link_subject_bytes");
  for (const one of Object.keys(DIALLER_STATES)) {
    add(scrape, labelSet({ state: one }, labels), { link_state: one === state });
  }
}

function addSubjects(scrape: Scrape, labels: string, link: Link, name: Name): void {
  // Subjects that are not valid UTF-8 may decode to the same text.
  const distinct = new DistinctLabels();
  for (const direction of ["in", "out"] as const) {
    for (const { subject, bytes } of topSubjects(link, direction, TOP_SUBJECTS)) {
      add(scrape, distinct.of(labelSet({ direction, subject }, labels)), { [name]: bytes });
    }
  }
}

function addSpool(scrape: Scrape, labels: string, { state, limits }: SpoolView): void {
  add(scrape, labels, {
    link_spool_messages: state.msgs,
    link_spool_bytes: state.bytes,
    link_spool_max_messages: limits.maxMsgs || null,
    link_spool_max_bytes: limits.maxBytes || null,
    link_spool_oldest_age_seconds: seconds(Math.ceil(state.oldestAge)),
    link_spool_discards_in_seconds: state.nextDiscard ? seconds(state.nextDiscard.delay) : null,
    link_spool_full: state.isFull,
    link_spool_failing: state.error !== "",
    link_spool_resent_messages_total: state.resent,
    link_spool_replaced_messages_total: state.replaced,
    link_spool_refused_messages_total: state.refused,
  });
  const { maxBytes, maxMsgs, maxAge, noInterest } = state.discarded;
  const counts = {
    max_bytes: maxBytes,
    max_msgs: maxMsgs,
    max_age: maxAge,
    no_interest: noInterest,
  };
  for (const [reason, count] of Object.entries({ ...counts, damaged: state.damaged })) {
    add(scrape, labelSet({ reason }, labels), {
      link_spool_discarded_messages_total: count,
    });
  }
}

export function* sourcingMetrics(scrape: Scrape): Task {
  const { jetstream, now } = scrape.state;
  // Sources can differ only in their transforms.
  const distinct = new DistinctLabels();
  for (const account of jetstream?.accountNames() ?? []) {
    for (const stream of jetstream?.account(account)?.streams() ?? []) {
      yield* each(stream.sourcing(), (one) => {
        const { kind, origin, api, filters, state, lag, heardAt } = one;
        const filter = filters.join(" ");
        const age = heardAt === null ? null : Math.max(0, Math.floor(seconds(now - heardAt)));
        const labels = { account, stream: stream.name, kind, origin, api, filter };
        add(scrape, distinct.of(labelsOf(scrape, labels)), {
          sourcing_lag_messages: heardAt === null ? null : lag,
          sourcing_last_heard_age_seconds: age,
          sourcing_unreachable: state === "unreachable",
          sourcing_diverged: one.divergence !== "",
        });
      });
      yield;
    }
    yield;
  }
}

export function* processMetrics(scrape: Scrape): Task {
  const { process, engine } = scrape.state;
  const { heapLimit, eventLoopDelay: delay } = scrape.state.runtime();
  const values = {
    heap_used_bytes: process.heapUsed,
    heap_total_bytes: process.heapTotal,
    heap_limit_bytes: heapLimit,
    event_loop_delay_p50_seconds: delay && seconds(delay.p50),
    event_loop_delay_p99_seconds: delay && seconds(delay.p99),
    event_loop_delay_max_seconds: delay && seconds(delay.max),
  };
  add(scrape, labelsOf(scrape), values);
  yield* each(engine.limits.reached, ({ bound, account, times }) =>
    add(scrape, labelsOf(scrape, { limit: bound, account }), { limit_reached_total: times }),
  );
}
