/** What `frond fleet serve` has read from the hub. However many pages and scrapers ask, each thing is read once at a time. */
import { setTimeout as sleep } from "node:timers/promises";
import { COMMANDS_STREAM } from "../../../../../fleet/contract/names.ts";
import type { RequestRow, StreamFleet } from "../../../../../fleet/contract/rows.ts";
import type { JetStreamApi } from "../../../../../fleet/manager/api.ts";
import { noStream } from "../../../../../fleet/manager/errors.ts";
import { readFleet } from "../../../../../fleet/manager/list.ts";
import type { Scope } from "../../../../../fleet/manager/requests/ledger.ts";
import { readRows } from "../../../../../fleet/manager/requests/results.ts";

/** A reading is reused for this long, or for a multiple of the time that it took, up to a limit. */
const [MIN_REUSE, REUSE_FACTOR] = [1000, 4];
const [MAX_LIST_REUSE, MAX_REQUESTS_REUSE] = [10_000, 120_000];
/** The page gives up after 8 s, and Prometheus after 10 s. */
const PATIENCE = 4000;
const MAX_OPEN_PAGES = 16;
const MAX_ANSWER = 1000;

export class Reading<T> {
  readonly #read: () => Promise<T>;
  readonly #maxReuse: number;
  #current: Promise<T> | null = null;
  #last: Promise<T> | null = null;
  #staleAt = 0;

  constructor(maxReuse: number, read: () => Promise<T>) {
    this.#maxReuse = maxReuse;
    this.#read = read;
  }

  get(): Promise<T> {
    const began = performance.now();
    if (this.#current !== null && began < this.#staleAt) return this.#current;
    this.#staleAt = Infinity;
    const ended = (factor: number) => (): void => {
      const now = performance.now();
      this.#last = this.#current;
      this.#staleAt = now + Math.min(this.#maxReuse, Math.max(MIN_REUSE, factor * (now - began)));
    };
    this.#current = this.#read();
    this.#current.then(ended(REUSE_FACTOR), ended(0));
    return this.#current;
  }

  /** Gives the previous reading if the next takes long, or null if there is none. */
  soon(): Promise<T | null> {
    const late = sleep(PATIENCE, null, { ref: false }).then(() => this.#last);
    return Promise.race([this.get(), late]);
  }
}

export class Readings {
  readonly fleet: Reading<StreamFleet>;
  /** All requests, without their answers. */
  readonly requests: Reading<RequestRow[]>;
  readonly #api: JetStreamApi;
  readonly #pages = new Map<string, Reading<RequestRow[]>>();

  constructor(api: JetStreamApi) {
    this.#api = api;
    this.requests = new Reading(MAX_REQUESTS_REUSE, () => readRows(api, {}));
    this.fleet = new Reading(MAX_LIST_REUSE, async () => {
      const stream = await api.stream(COMMANDS_STREAM, false);
      if (stream === null) throw noStream(COMMANDS_STREAM);
      return readFleet(api, stream);
    });
  }

  /** The rows of one request or of one device. */
  results(scope: Scope): Reading<RequestRow[]> {
    const key = JSON.stringify(scope);
    const reading =
      this.#pages.get(key) ??
      new Reading(MAX_LIST_REUSE, async () =>
        (await readRows(this.#api, { ...scope, withAnswers: true })).map(shortened),
      );
    this.#pages.delete(key);
    this.#pages.set(key, reading);
    for (const old of [...this.#pages.keys()].slice(0, -MAX_OPEN_PAGES)) this.#pages.delete(old);
    return reading;
  }
}

function shortened({ data, ...row }: RequestRow): RequestRow {
  const error = row.error?.slice(0, MAX_ANSWER) ?? null;
  if (data === undefined || data.length <= MAX_ANSWER) return { ...row, error };
  return {
    ...row,
    error,
    answer: Buffer.from(data.subarray(0, MAX_ANSWER)).toString(),
    truncated: row.truncated ?? data.length,
  };
}
