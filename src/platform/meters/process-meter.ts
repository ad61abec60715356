/** Measures the memory and CPU use of this process for monitoring. */
import { availableParallelism } from "node:os";
import type { ProcessFacts } from "../../monitoring/index.ts";
import { performanceNow } from "../../transports/timers.ts";
import { querySystem } from "../system-query.ts";

const FRESH_MS = 100;

/** `cpuPercent` covers the time since the previous sample, which is at least one second. */
export class ProcessMeter {
  #cpu = querySystem(() => process.cpuUsage(), { user: 0, system: 0 });
  #at = performanceNow();
  #percent = 0;
  #last: { readonly at: number; readonly facts: ProcessFacts } | null = null;
  readonly #commandLine: readonly string[];

  constructor(commandLine: readonly string[]) {
    this.#commandLine = commandLine;
  }

  /** Caches the measurement briefly, because it costs more than the rest of a response. */
  read(): ProcessFacts {
    const at = performanceNow();
    if (this.#last === null || at - this.#last.at >= FRESH_MS) {
      this.#last = { at, facts: this.#measure(at) };
    }
    return this.#last.facts;
  }

  #measure(at: number): ProcessFacts {
    if (at - this.#at >= 1000) {
      const cpu = querySystem(() => process.cpuUsage(), this.#cpu);
      const micros = cpu.user + cpu.system - this.#cpu.user - this.#cpu.system;
      this.#percent = Math.round(micros / (at - this.#at)) / 10;
      this.#cpu = cpu;
      this.#at = at;
    }
    const { rss, heapUsed, heapTotal } =
      querySystem(() => process.memoryUsage(), null) ?? this.#estimate();
    const cores = querySystem(availableParallelism, 1);
    return {
      memory: rss,
      heapUsed,
      heapTotal,
      cpuPercent: this.#percent,
      cores,
      commandLine: this.#commandLine,
    };
  }

  /** The resident size comes from a file. Without it, the last or else the peak size is shown. */
  #estimate(): { rss: number; heapUsed: number; heapTotal: number } {
    const heap = process.getBuiltinModule("node:v8").getHeapStatistics();
    const peak = querySystem(() => process.resourceUsage().maxRSS * 1024, 0);
    const rss = this.#last?.facts.memory ?? peak;
    return { rss, heapUsed: heap.used_heap_size, heapTotal: heap.total_heap_size };
  }
}
