/** What `frond fleet serve` has read from the hub. However many pages and scrapers ask, each thing is read once at a time. */
import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../../../../../core/index.ts";
import { COMMANDS_STREAM } from "../../../../../fleet/contract/names.ts";
import type { SensorSummary } from "../../../../../fleet/contract/readings.ts";
import type { RequestCounts, StreamFleet } from "../../../../../fleet/contract/rows.ts";
import { ApiError, type JetStreamApi } from "../../../../../office/manager/api.ts";
import { codeOf, FleetError } from "../../../../../office/manager/errors.ts";
import { checkQuorum } from "../../../../../office/manager/health/member-problems.ts";
import { readFleet } from "../../../../../office/manager/list.ts";
import { RequestLists } from "../../../../../office/manager/history/lists.ts";
import type { IsIgnored } from "../../../../../office/manager/readings/latest.ts";
import { SilenceCheck } from "../../../../../office/manager/readings/silence.ts";

/** A reading is reused for this long, or for a multiple of the time that it took, up to a limit. */
const MIN_REUSE = 1000;
const REUSE = { factor: 4, max: 10_000 };
/** Checking all sensors keeps the hub busy for about a tenth of the time. */
const SENSORS_REUSE = { factor: 10, max: 900_000 };
/** The hub logs each denied call, so a reader's login tries again only after this time. */
const DENIAL_REUSE = 60_000;
/** The page gives up after 8 s, and Prometheus after 10 s. */
const PATIENCE = 4000;

export class Reading<T> {
  readonly #read: () => Promise<T>;
  readonly #reuse: typeof REUSE;
  #beganAt = 0;
  #current: Promise<T> | null = null;
  #last: Promise<T> | null = null;
  #staleAt = 0;

  constructor(read: () => Promise<T>, reuse = REUSE) {
    this.#reuse = reuse;
    this.#read = read;
  }

  get(): Promise<T> {
    const began = performance.now();
    if (this.#current !== null && began < this.#staleAt) return this.#current;
    [this.#beganAt, this.#staleAt] = [began, Infinity];
    const ended = (factor: number) => (): void => {
      const now = performance.now();
      this.#last = this.#current;
      this.#staleAt = now + Math.min(this.#reuse.max, Math.max(MIN_REUSE, factor * (now - began)));
    };
    this.#current = this.#read();
    this.#current.then(ended(this.#reuse.factor), ended(0));
    return this.#current;
  }

  /** Gives the previous reading if the next takes long, or null if there is none. */
  soon(): Promise<T | null> {
    const current = this.get();
    const left = Math.max(0, this.#beganAt + PATIENCE - performance.now());
    return Promise.race([current, sleep(left, null, { ref: false }).then(() => this.#last)]);
  }
}

export class Readings {
  readonly fleet: Reading<StreamFleet>;
  /** Reading it brings `lists` up to date. */
  readonly requests: Reading<RequestCounts>;
  readonly lists: RequestLists;
  /** By device. Null without `--readings`. */
  readonly sensors: Reading<Map<string, SensorSummary>> | null;
  #denial: { readonly until: number; readonly error: FleetError } | null = null;

  constructor(api: JetStreamApi, withSensors = false, isIgnored?: IsIgnored) {
    const check = new SilenceCheck(api, undefined, isIgnored);
    const readSensors = async (): Promise<Map<string, SensorSummary>> =>
      check.run((await this.fleet.get()).devices.map(({ name }) => name));
    this.sensors = withSensors ? new Reading(readSensors, SENSORS_REUSE) : null;
    this.lists = new RequestLists(api);
    this.requests = new Reading(() => this.#countRequests());
    this.fleet = new Reading(async () => {
      const stream = await api.stream(COMMANDS_STREAM, false).catch(async (error: unknown) => {
        if (error instanceof ApiError) await checkQuorum(api, error, error);
        throw error;
      });
      if (stream === null) throw api.noStream(COMMANDS_STREAM);
      // Without a quorum, the list would repeat its calls for longer than Prometheus waits.
      await checkQuorum(api, stream);
      return readFleet(api, stream);
    });
  }

  async #countRequests(): Promise<RequestCounts> {
    if (this.#denial !== null && performance.now() < this.#denial.until) throw this.#denial.error;
    return this.lists.refresh().catch((cause: unknown) => {
      if (codeOf(cause) !== "DENIED") throw cause;
      const error = new FleetError(
        "DENIED",
        `this login may not read requests: ${messageOf(cause)}`,
      );
      this.#denial = { until: performance.now() + DENIAL_REUSE, error };
      throw error;
    });
  }
}
