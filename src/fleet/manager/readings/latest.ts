/** Reads the last reading of each of a device's subjects, and judges whether the next is overdue. */
import type { Millis } from "../../../core/index.ts";
import { type ReadingRow, READINGS_STREAM } from "../../contract/readings.ts";
import {
  absentIf,
  clockOf,
  CODES,
  inParallel,
  type JetStreamApi,
  type StreamInfo,
} from "../api.ts";
import { FleetError } from "../errors.ts";
import { ReadBudget } from "./budget.ts";
import { type Decoded, decodeReading } from "./decode.ts";

const [MAX_STREAMS, MAX_SUBJECTS, MAX_MIB] = [8, 500, 16];
const MAX_BYTES = MAX_MIB * 2 ** 20;
/** Any reading may be as large as `max_payload`, and all that are requested must arrive within one timeout. */
const [MAX_PARALLEL, MAX_BYTES_IN_FLIGHT] = [16, 4 * 2 ** 20];
/** A subject is silent after this many of its mean intervals, but not within the first minute. */
const SILENT_INTERVALS = 5;
const MIN_SILENCE: Millis = 60_000;
/** A subject with fewer readings has no interval, and is silent after a day. */
const MIN_COUNT = 3;
const DEFAULT_SILENCE: Millis = 86_400_000;

interface Listed {
  readonly stream: StreamInfo;
  readonly subject: string;
  readonly count: number;
}

export interface Sensor extends Listed {
  readonly last: Decoded;
  /** It is only read for a subject that may be silent. */
  interval?: Millis;
}

export interface Latest {
  readonly sensors: readonly Sensor[];
  /** The hub's current time. */
  readonly now: () => number;
  /** What a limit has cut, in sentences. */
  readonly gaps: readonly string[];
}

const commas = (value: number): string => value.toLocaleString("en");
const trustedTime = ({ time, stored, isUncertain }: Decoded): number =>
  isUncertain ? stored : Math.min(time, stored);

export function readingRow({ subject, count, last, interval }: Sensor, now: number): ReadingRow {
  const age = Math.max(0, now - trustedTime(last));
  const patience = interval === undefined ? DEFAULT_SILENCE : SILENT_INTERVALS * interval;
  const silent = age > Math.max(MIN_SILENCE, patience);
  return {
    subject,
    value: last.value,
    text: last.text,
    truncated: last.isTruncated || undefined,
    size: last.size,
    time: new Date(last.time).toISOString(),
    time_source: last.stamp === undefined ? "hub" : "device",
    time_uncertain: last.isUncertain || undefined,
    stored: new Date(last.stored).toISOString(),
    age: Math.floor(age / 1000),
    count,
    silent,
    interval: silent && interval !== undefined ? Math.round(interval) / 1000 : undefined,
  };
}

export async function readLatest(api: JetStreamApi, filter: string): Promise<Latest> {
  const { listed, now, gaps } = await listSubjects(api, filter);
  const budget = new ReadBudget(api, 2 * MAX_SUBJECTS, MAX_BYTES);
  const fitting = Math.floor(MAX_BYTES_IN_FLIGHT / (api.nc.info?.max_payload ?? MAX_BYTES));
  const width = Math.max(1, Math.min(MAX_PARALLEL, fitting));
  const sensors: Sensor[] = [];
  // The busiest subjects come first, so that a heap of photos cannot displace them.
  listed.sort((a, b) => b.count - a.count);
  await inParallel(listed, width, async (one) => {
    const message = await budget.one(one.stream.config.name, { last_by_subj: one.subject });
    if (message?.subject === one.subject) sensors.push({ ...one, last: decodeReading(message) });
  });
  const quiet = sensors
    .filter(({ count, last }) => count >= MIN_COUNT && now() - trustedTime(last) > MIN_SILENCE)
    .sort((a, b) => a.last.size - b.last.size);
  await inParallel(quiet, width, async (sensor) => {
    const { stream, subject, count, last } = sensor;
    const first = await budget.one(stream.config.name, { seq: 1, next_by_subj: subject });
    const span = first === null ? 0 : trustedTime(last) - trustedTime(decodeReading(first));
    if (span > 0) sensor.interval = span / (count - 1);
  });
  if (sensors.length < listed.length) {
    const cause = budget.isSpent
      ? `their readings exceed ${MAX_MIB} MiB`
      : "the hub lacks the others";
    gaps.push(`Only ${sensors.length} of ${listed.length} subjects were read, because ${cause}`);
  }
  return { sensors, now, gaps };
}

async function listSubjects(
  api: JetStreamApi,
  filter: string,
): Promise<{ listed: Listed[]; now: () => number; gaps: string[] }> {
  const found = await api
    .callWithRetries<{ streams: string[] | null }>("STREAM.NAMES", { subject: filter })
    .catch(absentIf(CODES.denied));
  // A mirror, or a stream with sources, has no subjects by which the hub could find it.
  const names = found?.streams?.length ? found.streams : [READINGS_STREAM];
  const listed: Listed[] = [];
  let [total, now] = [0, Date.now];
  for (const name of names.slice(0, MAX_STREAMS)) {
    const room = MAX_SUBJECTS - listed.length;
    const stream = await withSubjects(api, name, filter, room);
    for (const [subject, count] of Object.entries(stream.state.subjects ?? {}).slice(0, room))
      listed.push({ stream, subject, count });
    total += stream.total;
    now = clockOf(stream);
  }
  const gaps = [
    names.length > MAX_STREAMS && `Only ${MAX_STREAMS} of ${names.length} streams were read`,
    total > MAX_SUBJECTS && `Only ${MAX_SUBJECTS} of ${commas(total)} subjects were listed`,
  ].filter((gap) => gap !== false);
  return { listed, now, gaps };
}

/** A page has up to 100,000 subjects, and only its offset can shorten it. The first call therefore only counts. */
async function withSubjects(
  api: JetStreamApi,
  name: string,
  filter: string,
  limit: number,
): Promise<StreamInfo & { total: number }> {
  const page = (offset: number): Promise<StreamInfo & { total: number }> =>
    api.callWithRetries(`STREAM.INFO.${name}`, { subjects_filter: filter, offset });
  const counted = await page(2 ** 30).catch(absentIf(CODES.streamNotFound));
  if (counted === null)
    throw new FleetError(
      "NO_FLEET",
      `no stream stores ${filter}. "frond fleet issue" creates ${READINGS_STREAM}; for a fleet that was set up by hand, add a stream with the subject telemetry.>`,
    );
  api.configs.set(name, counted.config);
  return counted.total > 0 && limit > 0 ? page(Math.max(0, counted.total - limit)) : counted;
}
