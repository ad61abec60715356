/** Reads the last reading of each of a device's subjects, and judges whether the next is overdue. */
import { inParallel } from "../../../runtime/in-parallel.ts";
import { commas, type Millis } from "../../../core/index.ts";
import { isDiscovery, type ReadingRow, READINGS_STREAM } from "../../../fleet/contract/readings.ts";
import {
  absentIf,
  clockOf,
  CODES,
  hasCode,
  isOfflineStream,
  type JetStreamApi,
  type StreamInfo,
} from "../api.ts";
import { FleetError } from "../errors.ts";
import { offlineReadings } from "../health/stream-list.ts";
import { ReadBudget } from "./budget.ts";
import { type Decoded, decodeReading, trustedTime } from "./decode.ts";
import { judgeSilence, mayHaveRhythm, MIN_SILENCE } from "./rhythm.ts";
import { type Listed, SAMPLE_BATCH_BYTES, silenceBudgets } from "./subject-reader.ts";

export const MAX_SUBJECTS = 500;
const [MAX_STREAMS, MAX_NAMES, MAX_MIB] = [8, 5000, 16];
const MAX_BYTES = MAX_MIB * 2 ** 20;
const RHYTHM_CALLS = 5000;

/** Whether a subject is exempt from the check for silence. */
export type IsIgnored = (subject: string) => boolean;

export interface Sensor extends Listed {
  readonly last: Decoded;
  /** Present if it is silent. */
  interval?: Millis | undefined;
}

export interface Latest {
  readonly sensors: readonly Sensor[];
  /** The hub's current time. */
  readonly now: () => number;
  /** What a limit has cut, in sentences. */
  readonly gaps: readonly string[];
}

export function readingRow({ subject, count, last, interval }: Sensor, now: number): ReadingRow {
  const age = Math.max(0, now - trustedTime(last));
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
    silent: interval !== undefined,
    interval: interval === undefined ? undefined : Math.round(interval) / 1000,
  };
}

export async function readLatest(
  api: JetStreamApi,
  filter: string,
  isIgnored?: IsIgnored,
): Promise<Latest> {
  const names = await streamsOf(api, filter);
  const { listed: all, total, now } = await listSubjects(api, names, filter);
  const listed = all.slice(0, MAX_SUBJECTS);
  const budget = new ReadBudget(api, 2 * MAX_SUBJECTS, MAX_BYTES);
  const sensors = await readSensors(budget, listed);
  const quiet = sensors
    .filter((one) => mayHaveRhythm(one) && isIgnored?.(one.subject) !== true)
    .filter(({ last }) => now() - trustedTime(last) > MIN_SILENCE);
  const rhythms = silenceBudgets(api, RHYTHM_CALLS);
  let unchecked = 0;
  await sampleEach(rhythms.samples, quiet, async (sensor) => {
    const verdict = await judgeSilence(rhythms, sensor, now());
    if (verdict === null) unchecked++;
    sensor.interval = verdict?.interval;
  });
  const cause = budget.isSpent
    ? `their readings exceed ${MAX_MIB} MiB`
    : "the hub lacks the others";
  const gaps = [
    names.length > MAX_STREAMS && `Only ${MAX_STREAMS} of ${names.length} streams were read`,
    total > MAX_SUBJECTS && `Only ${MAX_SUBJECTS} of ${commas(total)} subjects were listed`,
    sensors.length < listed.length &&
      `Only ${sensors.length} of ${listed.length} subjects were read, because ${cause}`,
    unchecked > 0 && `${unchecked} of ${sensors.length} subjects were not checked for silence`,
  ].filter((gap) => gap !== false);
  return { sensors, now, gaps };
}

export async function readSensors(
  budget: ReadBudget,
  listed: readonly Listed[],
): Promise<Sensor[]> {
  const sensors: Sensor[] = [];
  await inParallel(listed, budget.width, async (one) => {
    const message = await budget.one(one.stream.config.name, { last_by_subj: one.subject });
    if (message?.subject === one.subject) sensors.push({ ...one, last: decodeReading(message) });
  });
  return sensors;
}

/** The smallest go first, so that photos cannot spend the budget of other sensors. */
export function sampleEach(
  budget: ReadBudget,
  sensors: readonly Sensor[],
  sample: (sensor: Sensor) => Promise<void>,
): Promise<void> {
  const sorted = sensors.toSorted((a, b) => a.last.size - b.last.size);
  const width = budget.widthFor(Math.max(SAMPLE_BATCH_BYTES, sorted.at(-1)?.last.size ?? 0));
  return inParallel(sorted, width, sample);
}

export async function streamsOf(api: JetStreamApi, filter: string): Promise<string[]> {
  const found = await api
    .callWithRetries<{ streams: string[] | null }>("STREAM.NAMES", { subject: filter })
    .catch(async (error: unknown) => {
      // A Frond hub gives this error too if it cannot list the account's streams.
      if (!hasCode(error, CODES.unavailable)) return absentIf(CODES.denied)(error);
      const cause = await api.stream(READINGS_STREAM, false).catch((other: unknown) => other);
      throw isOfflineStream(cause) ? cause : error;
    });
  // A mirror, or a stream with sources, has no subjects by which the hub could find it.
  return found?.streams?.length ? found.streams : [READINGS_STREAM];
}

/** The busiest subjects come first, so that neither photos nor discovery topics can displace them. */
export async function listSubjects(
  api: JetStreamApi,
  names: readonly string[],
  filter: string,
): Promise<{ listed: Listed[]; total: number; now: () => number }> {
  const listed: Listed[] = [];
  let [total, now] = [0, Date.now];
  for (const name of names.slice(0, MAX_STREAMS)) {
    const room = MAX_NAMES - listed.length;
    const stream = await withSubjects(api, name, filter, room);
    for (const [subject, count] of Object.entries(stream.state.subjects ?? {}).slice(0, room))
      listed.push({ stream, subject, count });
    total += stream.total;
    now = clockOf(stream);
  }
  const rank = ({ subject, count }: Listed): number => (isDiscovery(subject) ? 0 : count);
  return { listed: listed.toReversed().sort((a, b) => rank(b) - rank(a)), total, now };
}

export async function noReadingsStream(api: JetStreamApi, filter: string): Promise<FleetError> {
  const [offline] = await offlineReadings(api);
  if (offline !== undefined)
    return new FleetError(
      "NO_FLEET",
      `no online stream stores ${filter}. ${offline.text}. ${offline.remedy}`,
    );
  return new FleetError(
    "NO_FLEET",
    `no stream stores ${filter}. "frond fleet issue" creates ${READINGS_STREAM}; for a fleet that was set up by hand, add a stream with the subject telemetry.>`,
  );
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
  if (counted === null) throw await noReadingsStream(api, filter);
  api.configs.set(name, counted.config);
  return counted.total > 0 && limit > 0 ? page(Math.max(0, counted.total - limit)) : counted;
}
