/** Samples this server's links, and keeps the last 15 minutes of each for the charts. */
import { gather, type Millis, sorted, type Task } from "../../core/index.ts";
import { linkz } from "../endpoints/linkz.ts";
import type { MonitorState } from "../state.ts";
import { serverTraffic } from "../traffic.ts";
import { accountName } from "./account-names.ts";
import { type BackgroundSamples, COLUMNS, HISTORY } from "./background-samples.ts";
import { type FullReport, linkSamples } from "./link-samples.ts";
import { compareNames, severityOf } from "./paging.ts";
import { RateMeter } from "./rates.ts";
import type { LinkRow, LinkView, Series } from "./views.ts";

export const SAMPLE_INTERVAL: Millis = 2000;
const SLOTS = HISTORY / SAMPLE_INTERVAL;
/** Each link's history takes 11 kB. Further links have rates but no charts. */
const MAX_CHARTED_LINKS = 2000;
const TREND_POINTS = 45;

interface Track {
  readonly meter: RateMeter;
  /** A ring of `SLOTS` values for each column. NaN is a gap. */
  values: Float32Array | null;
  /** The last known name of the other server. */
  name: string;
}

const newTrack = (name: string): Track => ({ meter: new RateMeter(), values: null, name });

export class LinkHistory {
  /** All links at the last sample, with the most severe state first. */
  rows: readonly LinkRow[] = [];
  /** The traffic of the whole server. */
  readonly traffic = new RateMeter();
  #tracks = new Map<string, Track>();
  #charted = 0;
  readonly #times = new Float64Array(SLOTS);
  /** The number of slots filled so far. */
  #count = 0;

  /** Fills the history up to `now` with the samples from before the recording. Call it first. */
  *recall(background: BackgroundSamples, now: Millis): Task {
    const length = Math.min(
      SLOTS - 1,
      Math.floor((now - (background.since ?? now)) / SAMPLE_INTERVAL),
    );
    for (; this.#count < length; this.#count++)
      this.#times[this.#count] = now - (length - this.#count) * SAMPLE_INTERVAL;
    const sources = Array.from(this.#times.subarray(0, length), (at) => background.slotAt(at));
    for (const [key, earlier] of background.tracks) {
      const track = newTrack(earlier.name);
      track.values = this.#newValues();
      this.#tracks.set(key, track);
      for (const i of COLUMNS.keys())
        track.values?.set(
          sources.map((slot) => earlier.value(slot, i)),
          i * SLOTS,
        );
      yield;
    }
  }

  *sample(state: MonitorState): Task {
    const { now } = state;
    const report = (yield* linkz(state)) as unknown as FullReport;
    const samples = yield* linkSamples(report);
    const { all } = yield* serverTraffic(state);
    const { inMsgs: msgsIn, outMsgs: msgsOut, inBytes: bytesIn, outBytes: bytesOut } = all;
    this.traffic.read({ msgsIn, msgsOut, bytesIn, bytesOut }, now);
    // An extra sample, such as the one after an action, replaces the last.
    const sinceLast = now - (this.#times[(this.#count - 1) % SLOTS] ?? -Infinity);
    const isNew = sinceLast >= SAMPLE_INTERVAL * 0.75;
    const slot = (isNew ? this.#count : this.#count - 1) % SLOTS;
    const tracks = new Map<string, Track>();
    let charted = 0;
    const rows = yield* gather(samples, ({ totals, ...sample }) => {
      const track = this.#tracks.get(sample.key) ?? newTrack(sample.name);
      // An offline device with nothing in a spool has nothing to chart.
      if (sample.kind !== "leaf" || totals !== null || sample.spool?.msgs)
        track.values ??= this.#newValues();
      tracks.set(sample.key, track);
      if (track.values !== null) charted++;
      if (totals !== null || track.name === "") track.name = sample.name;
      const row = {
        ...sample,
        name: track.name,
        accountName: accountName(state.engine, sample.account, sample.accountName),
        rates: track.meter.read(totals, now),
      };
      const point = { ...row.rates, rtt: row.rtt, spool: row.spool?.bytes };
      for (const [i, column] of COLUMNS.entries())
        if (track.values !== null) track.values[i * SLOTS + slot] = point[column] ?? NaN;
      return row;
    });
    this.#tracks = tracks;
    this.#charted = charted;
    if (isNew) this.#times[this.#count++ % SLOTS] = now;
    this.rows = yield* sorted(
      rows,
      (a, b) => severityOf(a) - severityOf(b) || compareNames(a.name, b.name),
    );
  }

  /** `date` converts the times of the samples. */
  chart(link: LinkRow, date: (at: Millis) => number): LinkView {
    const series = COLUMNS.map((column, i) => [column, this.#column(link.key, i)]);
    return {
      link,
      times: this.#slots().map((slot) => Math.round(date(this.#times[slot] ?? 0))),
      series: Object.fromEntries(series) as LinkView["series"],
    };
  }

  /** The message rate in both directions, averaged down to a few points. */
  trend(key: string): Series {
    const [received, sent] = [this.#column(key, 0), this.#column(key, 1)];
    const step = Math.ceil(received.length / TREND_POINTS);
    const points: (number | null)[] = [];
    for (let from = 0; from < received.length; from += step) {
      const known = received
        .slice(from, from + step)
        .flatMap((rate, i) => (rate === null ? [] : [rate + (sent[from + i] ?? 0)]));
      const sum = known.reduce((a, b) => a + b, 0);
      points.push(known.length === 0 ? null : Math.round((10 * sum) / known.length) / 10);
    }
    return points;
  }

  #newValues(): Float32Array | null {
    const hasRoom = this.#charted++ < MAX_CHARTED_LINKS;
    return hasRoom ? new Float32Array(COLUMNS.length * SLOTS).fill(NaN) : null;
  }

  /** The slots in use, oldest first. */
  #slots(): number[] {
    const length = Math.min(this.#count, SLOTS);
    return Array.from({ length }, (_, i) => (this.#count - length + i) % SLOTS);
  }

  #column(key: string, index: number): Series {
    const values = this.#tracks.get(key)?.values;
    return this.#slots().map((slot) => {
      const value = values?.[index * SLOTS + slot] ?? NaN;
      return Number.isNaN(value) ? null : Number(value.toPrecision(5));
    });
  }
}
