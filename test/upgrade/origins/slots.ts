/** Starts a run only while the cores have idle time. On busy cores, the members of a cluster elect no leader. */
import { availableParallelism, cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { reservePorts } from "../../support/ports.ts";
import { PORTS_OF_A_RUN } from "./topology.ts";

/** A run needs at least 3 % of a core. This limit also holds in a container that sees idle cores which it may not use. */
export const MAX_RUNS = 18 * Math.min(availableParallelism(), 2);
/** These start without idle time, so that the check also ends beside another program. */
const MIN_RUNS = 4;
/** Servers need most of their CPU time at the start, so each start is measured before the next. */
const START_INTERVAL = 1000;
const MIN_IDLE_CORES = 0.5;

const idleTime = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);

/** Limits the runs that play at once. Each slot has its own ports. */
export class Slots {
  readonly #free: (readonly number[])[] = [];
  #running = 0;
  #lastStart: Promise<void> = Promise.resolve();

  async use<T>(work: (ports: readonly number[]) => Promise<T>): Promise<T> {
    await (this.#lastStart = this.#lastStart.then(() => this.#admit()));
    const ports = this.#free.pop() ?? (await reservePorts(PORTS_OF_A_RUN));
    try {
      return await work(ports);
    } finally {
      this.#free.push(ports);
      this.#running--;
    }
  }

  async #admit(): Promise<void> {
    for (;;) {
      const [idle, began] = [idleTime(), performance.now()];
      await sleep(START_INTERVAL);
      const idleCores = (idleTime() - idle) / (performance.now() - began);
      if (this.#running < (idleCores >= MIN_IDLE_CORES ? MAX_RUNS : MIN_RUNS)) break;
    }
    this.#running++;
  }
}
