/** Finds the silent sensors of a whole fleet. The cost follows the number of sensors, and not of stored readings. */
import { inParallel } from "../../../runtime/in-parallel.ts";
import type { Millis } from "../../../core/index.ts";
import { readingsPrefix, type SensorSummary } from "../../../fleet/contract/readings.ts";
import { type JetStreamApi } from "../api.ts";
import { dateOf } from "../device-row.ts";
import { ReadBudget } from "./budget.ts";
import { decodeReading, trustedTime } from "./decode.ts";
import {
  type IsIgnored,
  listSubjects,
  MAX_SUBJECTS,
  readSensors,
  sampleEach,
  streamsOf,
} from "./latest.ts";
import { judgeSilence, mayHaveRhythm, MIN_SILENCE, type Verdict } from "./rhythm.ts";
import { silenceBudgets } from "./subject-reader.ts";

const PARALLEL_DEVICES = 8;
/** For a device's last readings. */
const MAX_BYTES = 4 * 2 ** 20;
const [MAX_NAMED, MAX_NAME] = [3, 100];

/** By subject, with the time at which its last reading was stored. */
type Verdicts = Map<string, Verdict & { readonly stored: number }>;

export class SilenceCheck {
  readonly #api: JetStreamApi;
  readonly #minSilence: Millis;
  readonly #isIgnored: IsIgnored;
  /** They save the next run the reads of each quiet subject's history. */
  #verdicts: Verdicts = new Map();

  /** No sensor is silent before `minSilence` has passed. */
  constructor(api: JetStreamApi, minSilence = MIN_SILENCE, isIgnored: IsIgnored = () => false) {
    this.#api = api;
    this.#minSilence = minSilence;
    this.#isIgnored = isIgnored;
  }

  /** A device has no summary if all its subjects are ignored. */
  async run(names: readonly string[]): Promise<Map<string, SensorSummary>> {
    const streams = await streamsOf(this.#api, `${readingsPrefix("*")}>`);
    const summaries = new Map<string, SensorSummary>();
    const verdicts: Verdicts = new Map();
    let checked = 0;
    await inParallel(names, PARALLEL_DEVICES, async (name) => {
      const summary = await this.#check(streams, readingsPrefix(name), verdicts);
      if (summary !== null) summaries.set(name, summary);
      this.#api.onProgress?.("Checking sensors", ++checked / names.length);
    });
    this.#verdicts = verdicts;
    return summaries;
  }

  async #check(
    streams: readonly string[],
    prefix: string,
    verdicts: Verdicts,
  ): Promise<SensorSummary | null> {
    const { listed, total, now: clock } = await listSubjects(this.#api, streams, `${prefix}>`);
    const watched = listed.filter(({ subject }) => !this.#isIgnored(subject));
    if (watched.length === 0 && (total > 0 || this.#isIgnored(`${prefix}>`))) return null;
    const [budget, now] = [new ReadBudget(this.#api, Infinity, MAX_BYTES), clock()];
    const times: number[] = [];
    let lastStored = 0;
    for (const { config } of new Set(listed.map(({ stream }) => stream))) {
      const last = await budget.one(config.name, { last_by_subj: `${prefix}>` });
      if (last === null) continue;
      const reading = decodeReading(last);
      times.push(trustedTime(reading));
      lastStored = Math.max(lastStored, reading.stored);
    }
    const regular = watched.filter(mayHaveRhythm);
    const sensors = await readSensors(budget, regular.slice(0, MAX_SUBJECTS));
    // The reading that arrived last may come from a backlog.
    times.push(...sensors.map(({ last }) => trustedTime(last)));
    const quiet = sensors.filter(({ last }) => now - trustedTime(last) > this.#minSilence);
    const rhythms = silenceBudgets(this.#api);
    let unchecked = total - listed.length + regular.length - sensors.length;
    await sampleEach(rhythms.samples, quiet, async (sensor) => {
      const [known, { stored }] = [this.#verdicts.get(sensor.subject), sensor.last];
      const holds = known?.stored === stored && now <= known.until;
      const verdict = holds ? known : await judgeSilence(rhythms, sensor, now);
      if (verdict === null) unchecked++;
      else verdicts.set(sensor.subject, { ...verdict, stored });
    });
    const silent = quiet
      .filter(({ subject }) => verdicts.get(subject)?.interval !== undefined)
      .sort((a, b) => trustedTime(b.last) - trustedTime(a.last))
      .map(({ subject }) => subject.slice(prefix.length, prefix.length + MAX_NAME));
    return {
      last_reading_age:
        times.length === 0 ? null : Math.max(0, Math.floor((now - Math.max(...times)) / 1000)),
      last_stored: dateOf(lastStored),
      silent_sensors: silent.length,
      silent_subjects: silent.slice(0, MAX_NAMED),
      unchecked_subjects: unchecked,
    };
  }
}
