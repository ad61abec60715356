/** The table and the chart of `frond fleet serve --readings`. All open pages share what is read. */
import { counted } from "../../../../../core/index.ts";
import { type AuditRow, GAP_TEXTS } from "../../../../../fleet/contract/audit.ts";
import {
  type ChartGaps,
  type ReadingChart,
  type ReadingPageRow,
  readingsPrefix,
} from "../../../../../fleet/contract/readings.ts";
import type { JetStreamApi } from "../../../../../office/manager/api.ts";
import { audit } from "../../../../../office/manager/audit/audit.ts";
import {
  type IsIgnored,
  type Latest,
  readingRow,
  readLatest,
  type Sensor,
} from "../../../../../office/manager/readings/latest.ts";
import { readRange } from "../../../../../office/manager/readings/range.ts";
import { type Point, readRecent } from "../../../../../office/manager/readings/recent.ts";
import { pageOf } from "../../../../../monitoring/dashboard/paging.ts";
import { MonitorError } from "../../../../../monitoring/index.ts";
import { commas } from "../../../text/output.ts";
import { Reading, type Readings } from "../streams/readings.ts";
import { filtered, namedDevice, valueOf, type View } from "../streams/views.ts";
import { rangeOf } from "./export.ts";
import { silenceNote, silentFirst, timeNote, withRemedy } from "./notes.ts";

const [MAX_KEPT, MAX_RUNNING, MAX_FIELDS] = [32, 4, 64];
/** A page that stays open keeps the hub busy for about a twentieth of the time. */
const REUSE = { factor: 20, max: 60_000 };
/** An audit reads all of a device's readings in the range. */
const AUDIT_REUSE = { factor: 20, max: 900_000 };
const DAY = 86_400_000;
/** A sample has about this many points, and is read again when it would gain one. */
const SAMPLES = 500;

/** Keeps the most recently used results, and limits the reads that run at once. */
class Cache<T> {
  readonly #kept = new Map<string, Reading<T>>();
  readonly #reuse: typeof REUSE;
  #running = 0;

  constructor(reuse = REUSE) {
    this.#reuse = reuse;
  }

  /** `read` gets its own previous result. */
  get(key: string, read: (before: T | undefined) => Promise<T>): Promise<T> {
    const reading = this.#kept.get(key) ?? this.#create(read);
    this.#kept.delete(key);
    this.#kept.set(key, reading);
    for (const old of [...this.#kept.keys()].slice(0, -MAX_KEPT)) this.#kept.delete(old);
    return valueOf(reading);
  }

  #create(read: (before: T | undefined) => Promise<T>): Reading<T> {
    let result: T | undefined;
    return new Reading(async () => {
      if (this.#running === MAX_RUNNING) throw new Error("too many pages are loading readings");
      this.#running++;
      result = await read(result).finally(() => this.#running--);
      return result;
    }, this.#reuse);
  }
}

/** Unlike the text itself, this passes through a page and a URL unchanged. */
const keyOf = (text: string): string => Buffer.from(text).toString("base64url");

function pageRow(sensor: Sensor, now: number): ReadingPageRow {
  const row = { ...readingRow(sensor, now), value: undefined };
  return {
    ...row,
    key: keyOf(row.subject),
    hasNumber: sensor.last.numbers.size > 0,
    silence: silenceNote(row),
    timeNote: timeNote(row),
  };
}

export function readingViews(
  api: JetStreamApi,
  isIgnored: IsIgnored,
): [path: string, view: View][] {
  const [tables, charts] = [new Cache<Latest>(), new Cache<Recent>()];
  const latestOf = (name: string): Promise<Latest> =>
    tables.get(name, () => readLatest(api, `${readingsPrefix(name)}>`, isIgnored));

  async function table(hub: Readings, query: URLSearchParams): Promise<object> {
    const { name } = namedDevice(await valueOf(hub.fleet), query);
    const { sensors, now, gaps } = await latestOf(name);
    const rows = sensors.map((sensor) => pageRow(sensor, now())).sort(silentFirst);
    const found = filtered(rows, query, (row) => [row.subject, row.text, row.silence]);
    return {
      ...pageOf(found, query),
      silent: rows.filter((row) => row.silent).length,
      gaps: gaps.map((gap) => withRemedy(gap, name)),
    };
  }

  async function chart(hub: Readings, query: URLSearchParams): Promise<ReadingChart> {
    const { name } = namedDevice(await valueOf(hub.fleet), query);
    const find = ({ sensors }: Latest): Sensor => {
      const found = sensors.find(({ subject }) => keyOf(subject) === query.get("key"));
      if (found !== undefined) return found;
      throw new MonitorError(404, "the hub has no readings on this subject");
    };
    const range = rangeOf(query);
    const latest = await latestOf(name);
    const sensor = find(latest);
    // A recreated stream uses its sequences again.
    const recent = await charts.get(
      `${sensor.stream.created} ${sensor.subject} ${range}`,
      async (before) => {
        const current = find(await latestOf(name));
        const at = latest.now();
        if (range === undefined)
          return {
            points: await readRecent(api, current, before?.points),
            count: current.count,
            at,
          };
        if (before?.isSampled === true && at < before.at + range / SAMPLES) return before;
        return { ...(await readRange(api, current, at - range)), at };
      },
    );
    const now = latest.now();
    const since = range === undefined ? undefined : now - range;
    return { ...seriesOf(recent, query.get("field")), row: pageRow(sensor, now), now, since };
  }

  return [
    ["/ui/api/readings", table],
    ["/ui/api/chart", chart],
    ["/ui/api/gaps", gapsView(api)],
  ];
}

/** An open page must not cost a device traffic, so this audit uses its last status. Without a range, it covers a day. */
function gapsView(api: JetStreamApi): View {
  const audits = new Cache<AuditRow[]>(AUDIT_REUSE);
  return async (hub, query): Promise<ChartGaps> => {
    const { name } = namedDevice(await valueOf(hub.fleet), query);
    const since = rangeOf(query) ?? DAY;
    const rows = await audits.get(`${name} ${since}`, () =>
      audit(api, { since, devices: [name] }, false),
    );
    const gaps = (rows[0]?.gaps ?? []).map(({ count, from, to, cause }) => {
      const text = `${counted(count, "reading")} ${GAP_TEXTS[cause]}`;
      return { from: Date.parse(from), to: Date.parse(to), text };
    });
    return { gaps };
  };
}

interface Recent {
  readonly points: readonly Point[];
  /** Of all stored readings of the subject. Absent for a range. */
  readonly count?: number;
  readonly isSampled?: boolean;
  /** When it was read, by the hub's clock. */
  readonly at: number;
}

function seriesOf(
  { points, count = 0, isSampled = false }: Recent,
  key: string | null,
): Omit<ReadingChart, "row" | "now"> {
  const names = new Set(points.flatMap(({ numbers }) => [...numbers.keys()]));
  const fields = [...names].slice(0, MAX_FIELDS).map((name) => ({ name, key: keyOf(name) }));
  const field = Math.max(
    0,
    fields.findIndex((one) => one.key === key),
  );
  const numeric = points.flatMap((point) => {
    const value = point.numbers.get(fields[field]?.name ?? "");
    return value === undefined ? [] : { ...point, value };
  });
  const timed = numeric.filter(({ isUncertain }) => !isUncertain);
  const unique = new Map(timed.map((one) => [`${one.stamp ?? one.seq} ${one.value}`, one]));
  const shown = [...unique.values()].sort((a, b) => a.time - b.time);
  const omits = (omitted: number, why: string): string | false =>
    omitted > 0 && `The chart omits ${counted(omitted, "reading")} ${why}`;
  const gaps = [
    isSampled && "The chart is sampled, and can miss a peak. The download has every reading",
    points.length < count &&
      `Only the last ${commas(points.length)} of ${commas(count)} readings were read`,
    omits(points.length - numeric.length, "without this number"),
    omits(numeric.length - timed.length, "with an uncertain time"),
    shown.some(({ stamp }) => stamp === undefined) &&
      "Readings without a time of their own are shown at their arrival",
  ].filter((gap) => gap !== false);
  const [times, values] = [shown.map(({ time }) => time), shown.map(({ value }) => value)];
  return { fields, field, times, values, gaps, isSampled };
}
