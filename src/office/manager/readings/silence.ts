/** Finds the silent sensors of a whole fleet. The cost follows the number of sensors, and not of stored readings. */
import type { Millis } from "../../../core/index.ts";
import { readingsPrefix, type SensorSummary } from "../../../fleet/contract/readings.ts";
import { inParallel, type JetStreamApi } from "../api.ts";
import { ReadBudget } from "./budget.ts";
import { decodeReading } from "./decode.ts";
import {
  listSubjects,
  MAX_SUBJECTS,
  mayHaveInterval,
  MIN_SILENCE,
  readIntervals,
  readSensors,
  SILENT_INTERVALS,
  streamsOf,
  trustedTime,
} from "./latest.ts";

const PARALLEL_DEVICES = 8;
/** For a device's last readings, and again for its oldest. */
const MAX_BYTES = 4 * 2 ** 20;
const [MAX_NAMED, MAX_NAME] = [3, 100];

/** When a sensor's last reading was stored, and when the next is overdue. Infinity without an interval. */
interface Deadline {
  readonly stored: number;
  readonly dueAt: number;
}

export class SilenceCheck {
  readonly #api: JetStreamApi;
  readonly #minSilence: Millis;
  /** By subject. It saves the next run the read of each quiet sensor's oldest reading. */
  #deadlines = new Map<string, Deadline>();

  /** No sensor is silent before `minSilence` has passed. */
  constructor(api: JetStreamApi, minSilence = MIN_SILENCE) {
    this.#api = api;
    this.#minSilence = minSilence;
  }

  async run(names: readonly string[]): Promise<Map<string, SensorSummary>> {
    const streams = await streamsOf(this.#api, `${readingsPrefix("*")}>`);
    const [summaries, deadlines] = [new Map<string, SensorSummary>(), new Map<string, Deadline>()];
    await inParallel(names, PARALLEL_DEVICES, async (name) => {
      summaries.set(name, await this.#check(streams, readingsPrefix(name), deadlines));
      this.#api.onProgress?.("Checking sensors", summaries.size / names.length);
    });
    this.#deadlines = deadlines;
    return summaries;
  }

  async #check(
    streams: readonly string[],
    prefix: string,
    deadlines: Map<string, Deadline>,
  ): Promise<SensorSummary> {
    const { listed, total, now: clock } = await listSubjects(this.#api, streams, `${prefix}>`);
    const [budget, now] = [new ReadBudget(this.#api, Infinity, MAX_BYTES), clock()];
    const times: number[] = [];
    for (const { config } of new Set(listed.map(({ stream }) => stream))) {
      const last = await budget.one(config.name, { last_by_subj: `${prefix}>` });
      if (last !== null) times.push(trustedTime(decodeReading(last)));
    }
    const regular = listed.filter(mayHaveInterval);
    const sensors = await readSensors(budget, regular.slice(0, MAX_SUBJECTS));
    // The reading that arrived last may come from a backlog.
    times.push(...sensors.map(({ last }) => trustedTime(last)));
    const quiet = sensors.filter(({ last }) => now - trustedTime(last) > this.#minSilence);
    for (const { subject, last } of quiet) {
      const known = this.#deadlines.get(subject);
      if (known?.stored === last.stored) deadlines.set(subject, known);
    }
    const unknown = quiet.filter(({ subject }) => !deadlines.has(subject));
    const intervals = new ReadBudget(this.#api, Infinity, MAX_BYTES);
    await readIntervals(intervals, unknown);
    let unchecked = total - listed.length + regular.length - sensors.length;
    for (const { subject, last, interval = Infinity } of unknown) {
      const dueAt = trustedTime(last) + SILENT_INTERVALS * interval;
      if (dueAt === Infinity && intervals.isSpent) unchecked++;
      else deadlines.set(subject, { stored: last.stored, dueAt });
    }
    const silent = quiet
      .filter(({ subject }) => now > (deadlines.get(subject)?.dueAt ?? Infinity))
      .map(({ subject }) => subject.slice(prefix.length, prefix.length + MAX_NAME));
    return {
      last_reading_age:
        times.length === 0 ? null : Math.max(0, Math.floor((now - Math.max(...times)) / 1000)),
      silent_sensors: silent.length,
      silent_subjects: silent.sort().slice(0, MAX_NAMED),
      unchecked_subjects: unchecked,
    };
  }
}
