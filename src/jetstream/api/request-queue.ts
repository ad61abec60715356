/**
 * The API requests of one account. Those that change something run one at a time and in order, so
 * what a handler has checked still holds after it has yielded. Read-only ones start behind them.
 */
import { LinkedQueue, type MemoryShare } from "../../core/index.ts";
import type { Bus, Host } from "../base/host.ts";
import { type Work, AccountWorker } from "../base/worker.ts";

/** One long answer does not hold up the account's others, and few are in memory at once. */
const MAX_RUNNING = { main: 1, info: 4 };
/** With more bytes than this in the queue, senders are paused. */
const PAUSE_BYTES = 8 * 2 ** 20;
/** Small requests are served even while the memory budget is exceeded. */
const GUARANTEED_BYTES = 256 * 1024;

export type Lane = keyof typeof MAX_RUNNING;

interface Entry {
  readonly work: Work;
  readonly bytes: number;
  readonly resume: (() => void) | null;
}

export class RequestQueue {
  readonly #host: Host;
  readonly #bus: Bus;
  readonly #worker: AccountWorker;
  readonly #memory: MemoryShare;
  /** The numbers of waiting requests in all accounts. */
  readonly #totals: Record<Lane, number>;
  readonly #waiting = { main: new LinkedQueue<Entry>(), info: new LinkedQueue<Entry>() };
  readonly #running = { main: 0, info: 0 };
  #isScheduled = false;
  /** The tasks that wait for the running request of the main lane. Null while none runs. */
  #afterChange: (() => void)[] | null = null;

  constructor(host: Host, bus: Bus, totals: Record<Lane, number>) {
    this.#host = host;
    this.#bus = bus;
    this.#worker = new AccountWorker(host, bus);
    this.#memory = bus.memory(GUARANTEED_BYTES);
    this.#totals = totals;
  }

  lengthOf(lane: Lane): number {
    return this.#waiting[lane].size;
  }

  /** False if there is no memory for the request. */
  add(lane: Lane, work: Work, bytes: number): boolean {
    const memory = this.#memory;
    if (!memory.admits(bytes)) return false;
    memory.charge(bytes);
    const resume = memory.used > PAUSE_BYTES ? this.#bus.pauseSender() : null;
    this.#waiting[lane].add({ work, bytes, resume });
    this.#totals[lane]++;
    if (!this.#isScheduled) this.#host.defer(this.#start);
    return (this.#isScheduled = true);
  }

  betweenChanges(task: () => void): void {
    if (this.#afterChange === null) task();
    else this.#afterChange.push(task);
  }

  /** Drops the waiting requests without a response. */
  clear(lane: Lane): void {
    while (this.lengthOf(lane) > 0) this.#release(this.#take(lane));
  }

  stop(): void {
    this.clear("main");
    this.clear("info");
    this.#worker.stop();
  }

  readonly #start = (): void => {
    this.#isScheduled = false;
    for (const lane of ["main", "info"] as const) {
      while (this.lengthOf(lane) > 0 && this.#running[lane] < MAX_RUNNING[lane]) {
        this.#running[lane]++;
        this.#worker.start(this.#serve(lane));
      }
    }
  };

  *#serve(lane: Lane): Work {
    try {
      while (this.lengthOf(lane) > 0) {
        const entry = this.#take(lane);
        const waiting: (() => void)[] = [];
        if (lane === "main") this.#afterChange = waiting;
        try {
          yield* entry.work;
        } finally {
          if (lane === "main") this.#afterChange = null;
          this.#release(entry);
        }
        for (const task of waiting) task();
        if (this.lengthOf(lane) > 0) yield;
      }
    } finally {
      this.#running[lane]--;
    }
  }

  #take(lane: Lane): Entry {
    this.#totals[lane]--;
    return this.#waiting[lane].shift() as Entry;
  }

  #release({ bytes, resume }: Entry): void {
    this.#memory.release(bytes);
    resume?.();
  }
}
