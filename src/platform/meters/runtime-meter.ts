/**
 * Measures the event loop's delay for `/metrics`. Sampling wakes the process, so it begins with the
 * first scrape and ends when the scrapes stop.
 */
import type { ELDHistogram } from "node:perf_hooks";
import type { RuntimeFacts } from "../../monitoring/index.ts";
import { performanceNow } from "../../transports/timers.ts";
import { Timer } from "../../runtime/timer.ts";

const SAMPLE_INTERVAL = 20;
/** A report covers the current window and the previous one, so several scrapers see every stall. */
const WINDOW = 60_000;
const IDLE_TIMEOUT = 10 * 60_000;

type Delay = RuntimeFacts["eventLoopDelay"];

export class RuntimeMeter {
  #histogram: ELDHistogram | null = null;
  #idle: Timer | null = null;
  #windowStart = 0;
  #previous: Delay = null;
  #heapLimit = 0;

  read(): RuntimeFacts {
    const histogram = this.#histogram ?? this.#start();
    this.#idle?.after(IDLE_TIMEOUT);
    const current = summary(histogram);
    const eventLoopDelay = worse(current, this.#previous);
    if (performanceNow() - this.#windowStart >= WINDOW) {
      this.#previous = current;
      this.#windowStart = performanceNow();
      histogram.reset();
    }
    return { heapLimit: this.#heapLimit, eventLoopDelay };
  }

  stop(): void {
    this.#idle?.cancel();
    this.#histogram?.disable();
    this.#histogram = null;
    this.#previous = null;
  }

  #start(): ELDHistogram {
    const { monitorEventLoopDelay } = process.getBuiltinModule("node:perf_hooks");
    this.#heapLimit = process.getBuiltinModule("node:v8").getHeapStatistics().heap_size_limit;
    this.#histogram = monitorEventLoopDelay({ resolution: SAMPLE_INTERVAL });
    this.#histogram.enable();
    this.#idle = new Timer(() => this.stop(), { unref: true });
    this.#windowStart = performanceNow();
    return this.#histogram;
  }
}

/** The histogram holds the nanoseconds between samples, which include the interval itself. */
function summary(histogram: ELDHistogram): Delay {
  if (histogram.count === 0) return null;
  const delay = (nanoseconds: number): number =>
    Math.max(0, Math.round(nanoseconds / 1000 - SAMPLE_INTERVAL * 1000) / 1000);
  return {
    p50: delay(histogram.percentile(50)),
    p99: delay(histogram.percentile(99)),
    max: delay(histogram.max),
  };
}

function worse(a: Delay, b: Delay): Delay {
  if (a === null || b === null) return a ?? b;
  return { p50: Math.max(a.p50, b.p50), p99: Math.max(a.p99, b.p99), max: Math.max(a.max, b.max) };
}
