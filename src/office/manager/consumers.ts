/** Reads the consumers that stand for devices, and says which commands each gets and has taken. */
import { inParallel } from "../../runtime/in-parallel.ts";
import { commas, messageOf, Sublist, utf8ToLatin1 } from "../../core/index.ts";
import { COMMANDS_STREAM, deliverSubject } from "../../fleet/contract/names.ts";
import {
  CODES,
  hasCode,
  type JetStreamApi,
  READER_PREFIX,
  type StreamConfig,
  type StreamInfo,
} from "./api.ts";
import { membersOf } from "./health/member-problems.ts";
import type { Omissions } from "./health/stream-list.ts";
import { commandSubjects } from "./subjects.ts";
import { someOf } from "./words.ts";

const PAGE_SIZE = 256;
const MAX_CACHED_SUBJECTS = 50_000;
const [MIN_PAGES, FIRST_PAGES, MAX_PAGES] = [2, 4, 48];
/** A cluster waits 4 s for the consumers of a dead member before it sends a page without them. */
const PAGE_TIMEOUT = 10_000;
/** That limit also hits a busy cluster, so a round of pages is sized to take this long, plus the round trip. */
const ROUND_TIME = 1500;
const PARALLEL_INFOS = 1024;

interface Position {
  /** Counts deliveries, also repeated ones. */
  readonly consumer_seq: number;
  /** Also moves past commands that have expired or were deleted. */
  readonly stream_seq: number;
  /** Absent after a restart or an election. */
  readonly last_active?: string;
}

export interface ConsumerInfo {
  readonly name?: string;
  readonly config: {
    readonly deliver_subject?: string;
    readonly filter_subject?: string;
    readonly filter_subjects?: readonly string[];
    readonly ack_policy?: string;
    readonly num_replicas?: number;
    readonly max_ack_pending?: number;
    readonly metadata?: Readonly<Record<string, string>>;
  };
  readonly created: string;
  readonly delivered: Position;
  readonly ack_floor: Position;
  readonly num_pending: number;
  readonly num_ack_pending: number;
  readonly push_bound?: boolean;
  readonly cluster?: { readonly name?: string; readonly leader?: string };
}

interface Page extends Omissions {
  readonly total: number;
  readonly consumers: readonly ConsumerInfo[] | null;
}

export type Consumers = ReadonlyMap<string, ConsumerInfo | null>;

const isLeaderless = ({ cluster }: ConsumerInfo): boolean =>
  Boolean(cluster?.name) && !cluster?.leader;
const isDevice = ({ config }: ConsumerInfo): boolean =>
  config.deliver_subject?.startsWith(deliverSubject("")) === true;
/** A member gives such an answer for a consumer that it has not started yet. */
const isBlank = ({ cluster, delivered, num_pending }: ConsumerInfo): boolean =>
  cluster === undefined && delivered.stream_seq + num_pending === 0;

const hasMemberDown = (stream: StreamInfo): boolean => membersOf([stream]).problems.length > 0;

/**
 * Reads all consumers, or at least those with these `names`. A consumer is null if the hub cannot
 * report on it. `offline` gets the reasons of those that it cannot open.
 */
export async function readConsumers(
  api: JetStreamApi,
  stream: StreamInfo,
  gaps: string[],
  offline = new Map<string, string>(),
  names?: readonly string[],
): Promise<Map<string, ConsumerInfo | null>> {
  const count = stream.state.consumer_count;
  // A call costs about twice as much as an entry of a page.
  const isByName =
    names !== undefined && count > PAGE_SIZE && 2 * names.length < count && !hasMemberDown(stream);
  const found = isByName ? await readByName(api, stream, names).catch(() => null) : null;
  return found ?? readPages(api, stream, gaps, offline);
}

/** Rejects at the first fault. Pages explain it, and wait only once for a dead member. */
async function readByName(
  api: JetStreamApi,
  stream: StreamInfo,
  names: readonly string[],
): Promise<Map<string, ConsumerInfo>> {
  const found = new Map<string, ConsumerInfo>();
  const read = async (name: string): Promise<void> => {
    const info = await api.call<ConsumerInfo>(`CONSUMER.INFO.${COMMANDS_STREAM}.${name}`);
    if (isLeaderless(info) || (stream.cluster?.name && isBlank(info)))
      throw new Error(`the hub has not reported on ${name}`);
    if (isDevice(info)) found.set(name, info);
  };
  // The hub logs each denied call, so one goes ahead.
  await inParallel(names.slice(0, 1), 1, read);
  await inParallel(names.slice(1), PARALLEL_INFOS, read);
  return found;
}

async function readPages(
  api: JetStreamApi,
  stream: StreamInfo,
  gaps: string[],
  offline: Map<string, string>,
): Promise<Map<string, ConsumerInfo | null>> {
  const found = new Map<string, ConsumerInfo | null>();
  /** Somebody who reads the commands has a consumer too. */
  const others = new Set<string>();
  let [total, cause] = [
    stream.state.consumer_count,
    "the hub has no leader for their consumers, as when a member is down",
  ];
  // A single server has no time limit. While a member is down, every round takes 4 s, however small.
  let isPaced = Boolean(stream.cluster?.name) && !hasMemberDown(stream);
  // The PING goes ahead of the first pages, so its answer is there before theirs.
  let roundTrip = 0;
  if (isPaced && total > FIRST_PAGES * PAGE_SIZE)
    api.nc.rtt().then(
      (time) => (roundTrip = time),
      () => {},
    );
  const readPage = async (offset: number): Promise<void> => {
    const page = await api.callWithRetries<Page>(
      `CONSUMER.LIST.${COMMANDS_STREAM}`,
      { offset },
      PAGE_TIMEOUT,
    );
    total = Math.max(total, page.total);
    isPaced &&= !page.missing?.length;
    for (const info of page.consumers ?? []) {
      if (!info.name) continue;
      found.set(info.name, isLeaderless(info) ? null : info);
      if (!isDevice(info)) others.add(info.name);
    }
    for (const name of page.missing ?? [])
      if (!name.startsWith(READER_PREFIX)) found.set(name, null);
    for (const [name, reason] of Object.entries(page.offline ?? {}))
      if (found.has(name)) offline.set(name, reason);
  };
  // The stream's count can be too low, because in a cluster it may be that of one member.
  for (let [next, width] = [0, isPaced ? FIRST_PAGES : MAX_PAGES]; next === 0 || next < total;) {
    const [offsets, began] = [[] as number[], performance.now()];
    for (; (next === 0 || next < total) && offsets.length < width; next += PAGE_SIZE)
      offsets.push(next);
    await inParallel(offsets, width, readPage).catch((error: unknown) => {
      cause = messageOf(error);
      [total, next] = [Infinity, Infinity];
    });
    const work = Math.max(1, performance.now() - began - roundTrip);
    const fitting = Math.floor((width * ROUND_TIME) / work);
    width = isPaced ? Math.min(Math.max(fitting, MIN_PAGES), MAX_PAGES) : MAX_PAGES;
  }
  if (found.size < total)
    for (const name of await api.consumerNames()) found.set(name, found.get(name) ?? null);
  for (const name of others) found.delete(name);
  const unknown = [...found.values()].filter((info) => info === null).length;
  const causes = [
    offline.size > 0 &&
      `the hub cannot open the offline consumer of ${someOf([...offline.keys()])}`,
    unknown > offline.size && cause,
  ].filter(Boolean);
  if (unknown > 0)
    gaps.push(
      `the state of ${commas(unknown)} of ${commas(found.size)} devices is unknown: ${causes.join(", and ")}`,
    );
  return found;
}

/** Reads at least the consumers with these names. */
export async function readSomeConsumers(
  api: JetStreamApi,
  stream: StreamInfo,
  names: readonly string[],
): Promise<Consumers> {
  if (names.length > PAGE_SIZE) return readConsumers(api, stream, [], undefined, names);
  const found = new Map<string, ConsumerInfo | null>();
  const blank: string[] = [];
  await inParallel(names, PAGE_SIZE, async (name) => {
    try {
      const info = await api.call<ConsumerInfo>(`CONSUMER.INFO.${COMMANDS_STREAM}.${name}`);
      if (!isDevice(info)) return;
      found.set(name, isLeaderless(info) ? null : info);
      if (isBlank(info)) blank.push(name);
    } catch (error) {
      if (hasCode(error, CODES.denied)) throw error;
      if (!hasCode(error, CODES.consumerNotFound)) found.set(name, null);
    }
  });
  if (blank.length === 0 || !stream.cluster?.name) return found;
  // A single server with an uplink or a cluster name gives a blank answer for a consumer without
  // commands. Only the list tells it from a member.
  if (stream.cluster.replicas === undefined) return readPages(api, stream, [], new Map());
  for (const name of blank) found.set(name, null);
  return found;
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

export const filtersOf = ({ config }: ConsumerInfo): readonly string[] =>
  config.filter_subjects ?? [config.filter_subject || ">"];

/** The consumer will not deliver this sequence or a lower one again. */
export function takenUpTo({ delivered, ack_floor, num_ack_pending }: ConsumerInfo): number {
  const isIdle = num_ack_pending === 0 && delivered.consumer_seq === ack_floor.consumer_seq;
  return isIdle ? delivered.stream_seq : ack_floor.stream_seq;
}

/** Returns a function that names the devices that get the commands of a subject. */
export function receiversIn(
  stream: StreamConfig,
  consumers: Consumers,
): (subject: string) => readonly string[] {
  const names = [...consumers.keys()];
  const filters = new Sublist<number>();
  for (const [i, [name, info]] of [...consumers].entries())
    for (const filter of info === null ? commandSubjects(stream, name) : filtersOf(info))
      filters.insert(utf8ToLatin1(filter), i);
  const cache = new Map<string, string[]>();
  return (subject) => {
    let found = cache.get(subject);
    if (found !== undefined) return found;
    if (cache.size >= MAX_CACHED_SUBJECTS) cache.clear();
    found = [...new Set(filters.match(utf8ToLatin1(subject), []))].map((i) => names[i] as string);
    cache.set(subject, found);
    return found;
  };
}
