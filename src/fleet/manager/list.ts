/** Reads a fleet from its hub: the consumers say who exists and is online, and the statuses the rest. */
import { json, messageOf } from "../../core/index.ts";
import type { StreamDevice, StreamFleet } from "../contract/rows.ts";
import {
  COMMANDS_STREAM,
  deliverSubject,
  STATUS_STREAM,
  statusSubject,
} from "../contract/names.ts";
import { MAX_STATUS_BYTES, STATUS } from "../contract/status.ts";
import { NANOS, receiptSettings } from "../contract/settings.ts";
import {
  ApiError,
  CODES,
  hasCode,
  inParallel,
  type JetStreamApi,
  type StreamConfig,
  type StreamInfo,
} from "./api.ts";
import { commandSubjects } from "./init.ts";
import { commas } from "./words.ts";

const PAGE_SIZE = 256;
const PARALLEL_PAGES = 48;
const PARALLEL_STATUSES = 1024;
/** A cluster waits 4 s for the consumers of a dead member before it sends a page without them. */
const PAGE_TIMEOUT = 10_000;
const MAX_TEXT = 200;
const MAX_CAUSES = 16;
/** The year 9999, in seconds. */
const MAX_DATE = 253_402_300_799;

export interface ConsumerInfo {
  readonly name?: string;
  readonly config: {
    readonly deliver_subject?: string;
    readonly filter_subject?: string;
    readonly filter_subjects?: readonly string[];
    readonly ack_policy?: string;
    readonly num_replicas?: number;
    readonly max_ack_pending?: number;
  };
  readonly ack_floor?: { readonly last_active?: string };
  readonly num_pending: number;
  readonly num_ack_pending: number;
  readonly push_bound?: boolean;
  readonly cluster?: { readonly name?: string; readonly leader?: string };
}

interface Page {
  readonly total: number;
  readonly consumers: readonly ConsumerInfo[] | null;
  readonly missing?: readonly string[];
}

interface StoredStatus {
  readonly time: number;
  readonly data: Uint8Array;
}

/**
 * Rejects only if not even the names of the devices can be learned. A cluster may know them while
 * the stream itself cannot answer, and `stream` is then that error.
 */
export async function readFleet(
  api: JetStreamApi,
  stream: StreamInfo | ApiError,
): Promise<StreamFleet> {
  if (stream instanceof ApiError) {
    const names = await api.consumerNames().catch(() => Promise.reject(stream));
    const devices = names.map((name) => deviceOf(name, null, null, 0));
    const gaps = [
      `the state of all devices is unknown: cannot read ${COMMANDS_STREAM}: ${stream.message}`,
    ];
    return { now: Date.now(), maxAge: 0, devices, gaps, isMaxAgeStale: false };
  }
  const gaps: string[] = [];
  const began = performance.now();
  const [consumers, statusStream] = await Promise.all([
    readConsumers(api, stream.state.consumer_count, gaps),
    api.stream(STATUS_STREAM).catch((error: unknown) => messageOf(error)),
  ]);
  const statuses = new Map<string, StoredStatus | null>();
  const statusFault =
    statusStream === null || typeof statusStream === "string"
      ? (statusStream ?? `there is no stream ${STATUS_STREAM}: run "frond fleet init"`)
      : await inParallel([...consumers.keys()], PARALLEL_STATUSES, async (name) => {
          statuses.set(name, await readStatus(api, statusStream, name));
        }).catch((error: unknown) => messageOf(error));
  if (statusFault !== undefined)
    gaps.push(
      `the status of ${commas(consumers.size - statuses.size)} devices is unknown: ${statusFault}`,
    );
  const now = Math.round((Date.parse(stream.ts ?? "") || Date.now()) + performance.now() - began);
  const devices = [...consumers].map(([name, info]) => {
    const device = deviceOf(name, info, statuses.get(name), now);
    if (info === null || hasExpectedConfig(name, info, stream.config)) return device;
    return {
      ...device,
      fault: 'Its consumer has other settings than "frond fleet add" would give it',
    };
  });
  const told = typeof statusStream === "object" ? statusStream?.config.republish?.dest : undefined;
  const isMaxAgeStale =
    told !== undefined && told !== receiptSettings(stream.config.max_age / NANOS).republish.dest;
  return { now, maxAge: stream.config.max_age / 1e6, devices, gaps, isMaxAgeStale };
}

/** A consumer is null if its cluster cannot report on it. */
export async function readConsumers(
  api: JetStreamApi,
  count: number,
  gaps: string[],
): Promise<Map<string, ConsumerInfo | null>> {
  const found = new Map<string, ConsumerInfo | null>();
  /** Somebody who reads the commands has a consumer too. */
  const others = new Set<string>();
  let [total, cause] = [
    count,
    "the hub has no leader for their consumers, as when a member is down",
  ];
  const readPage = async (offset: number): Promise<void> => {
    const page = await api.callWithRetries<Page>(
      `CONSUMER.LIST.${COMMANDS_STREAM}`,
      { offset },
      PAGE_TIMEOUT,
    );
    total = Math.max(total, page.total);
    for (const info of page.consumers ?? []) {
      const isLeaderless = Boolean(info.cluster?.name) && !info.cluster?.leader;
      if (!info.name) continue;
      found.set(info.name, isLeaderless ? null : info);
      if (info.config.deliver_subject?.startsWith(deliverSubject("")) !== true)
        others.add(info.name);
    }
    for (const name of page.missing ?? []) found.set(name, null);
  };
  // The stream's count can be too low, because in a cluster it may be that of one member.
  for (let next = 0; next === 0 || next < total;) {
    const offsets: number[] = [];
    for (; next === 0 || next < total; next += PAGE_SIZE) offsets.push(next);
    await inParallel(offsets, PARALLEL_PAGES, readPage).catch((error: unknown) => {
      cause = messageOf(error);
      [total, next] = [Infinity, Infinity];
    });
  }
  if (found.size < total)
    for (const name of await api.consumerNames()) found.set(name, found.get(name) ?? null);
  for (const name of others) found.delete(name);
  const unknown = [...found.values()].filter((info) => info === null).length;
  if (unknown > 0)
    gaps.push(
      `the state of ${commas(unknown)} of ${commas(found.size)} devices is unknown: ${cause}`,
    );
  return found;
}

/** Null if the device has sent none. */
async function readStatus(
  api: JetStreamApi,
  { config }: StreamInfo,
  name: string,
): Promise<StoredStatus | null> {
  const subject = statusSubject(name);
  if (config.allow_direct === true) {
    const { headers, data } = await api.request(`DIRECT.GET.${STATUS_STREAM}.${subject}`);
    if (headers?.code === 404) return null;
    if (headers === undefined || headers.code !== 0)
      throw new ApiError(0, `the hub answers ${headers?.code}`);
    // The device may have sent a header of this name too. The hub's comes last.
    return { time: Date.parse(headers.values("Nats-Time-Stamp").at(-1) ?? ""), data };
  }
  try {
    type Answer = { message: { time: string; data?: string } };
    const { message } = await api.call<Answer>(`STREAM.MSG.GET.${STATUS_STREAM}`, {
      last_by_subj: subject,
    });
    return { time: Date.parse(message.time), data: Buffer.from(message.data ?? "", "base64") };
  } catch (error) {
    if (hasCode(error, CODES.noMessage)) return null;
    throw error;
  }
}

const dateOf = (time: number): string | undefined =>
  time > 0 && time <= 1000 * MAX_DATE ? new Date(time).toISOString() : undefined;
const amount = (value = 0): number => Math.max(0, value);
const text = (value: string | undefined): string | undefined =>
  value?.slice(0, MAX_TEXT) || undefined;

function deviceOf(
  name: string,
  info: ConsumerInfo | null,
  stored: StoredStatus | null | undefined,
  now: number,
): StreamDevice {
  const state = info === null ? "unknown" : info.push_bound === true ? "online" : "offline";
  const acknowledged = Date.parse(info?.ack_floor?.last_active ?? "") || 0;
  const reported = stored ? reportOf(stored) : {};
  return {
    name,
    state,
    last_seen: dateOf(state === "online" ? now : Math.max(acknowledged, stored?.time || 0)),
    waiting: info === null ? undefined : info.num_pending + info.num_ack_pending,
    ...reported,
  };
}

/** With several commands under way, a device would take a late one for a repeat. */
export function hasExpectedConfig(
  name: string,
  { config }: ConsumerInfo,
  stream: StreamConfig,
): boolean {
  const filters = config.filter_subjects ?? [config.filter_subject];
  return (
    config.deliver_subject === deliverSubject(name) &&
    config.max_ack_pending === 1 &&
    config.ack_policy !== "none" &&
    commandSubjects(stream, name).every((subject) => filters.includes(subject))
  );
}

/** Anybody with the device's credentials can write its status, so only known members of bounded size pass. */
function reportOf({ time, data }: StoredStatus): Partial<StreamDevice> {
  const read = json.readStruct(
    data.length > MAX_STATUS_BYTES ? "" : Buffer.from(data).toString(),
    STATUS,
  );
  if (!read.ok || !read.value.version)
    return { status_time: dateOf(time), fault: "Its status cannot be read" };
  const {
    frond,
    uptime,
    backlog,
    commands,
    problem,
    last_error,
    jwt_expires = 0,
    cert_expires = 0,
  } = read.value;
  const losses = Object.entries(read.value.discards ?? {}).filter(([, count]) => count > 0);
  return {
    status_time: dateOf(time),
    version: text(frond),
    uptime: amount(uptime),
    queued: amount(commands?.msgs),
    backlog: {
      msgs: amount(backlog?.msgs),
      bytes: amount(backlog?.bytes),
      oldest_age: amount(backlog?.oldest_age),
      discards_in: backlog?.discards_in && amount(backlog.discards_in),
    },
    discarded: losses.reduce((sum, [, count]) => sum + count, 0),
    discards: Object.fromEntries(
      losses.filter(([cause]) => /^[a-z_]{1,32}$/.test(cause)).slice(0, MAX_CAUSES),
    ),
    problem: text(problem),
    last_error: text(last_error),
    jwt_expires: dateOf(1000 * jwt_expires),
    cert_expires: dateOf(1000 * cert_expires),
  };
}
