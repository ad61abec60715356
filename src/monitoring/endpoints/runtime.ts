/** The endpoints that expose Go's runtime in nats-server. Frond gives minimal equivalents. */
import type { Task } from "../../core/index.ts";
import type { JsonObject } from "../json.ts";
import { MonitorError } from "../query.ts";
import type { MonitorState } from "../state.ts";
import { leafLinks } from "../traffic.ts";

/** `/ipqueuesz` lists the internal queues whose name contains `filter`; empty ones only with `all`. */
export function ipqueuesz(
  { engine, jetstream }: MonitorState,
  all: boolean,
  filter: string,
): JsonObject {
  const { work, jobs, deferredInput } = engine.scheduler;
  const lengths = {
    SendQ: engine.router.queue.length,
    "Deferred input": deferredInput.size,
    "Feature tasks": work.length,
    Jobs: jobs.size,
    ...jetstream?.queues,
  };
  const shown = Object.entries(lengths).filter(
    ([name, pending]) => (all || pending > 0) && name.includes(filter),
  );
  return Object.fromEntries(shown.map(([name, pending]) => [name, { pending }]));
}

export function raftz(): never {
  throw new MonitorError(404, "No Raft nodes registered");
}

/** `/stacksz` returns a short diagnostic summary instead of Go's stack traces. */
export function* stacksz(state: MonitorState): Task<string> {
  const { engine, process } = state;
  const leafs = (yield* leafLinks(engine)).length;
  return [
    `frond, one event loop: ${engine.counters.clients} clients, ${leafs} leaf links`,
    `accounts ${engine.accounts.size}, deadlines ${engine.scheduler.timers.pending.length}`,
    `heap ${process.heapUsed} of ${process.heapTotal} bytes, resident ${process.memory}`,
    "",
  ].join("\n");
}

/** `/debug/vars` reports the command line and memory use under Go's expvar names. */
export function debugVars({ process }: MonitorState): JsonObject {
  return {
    cmdline: process.commandLine,
    memstats: {
      Alloc: process.heapUsed,
      Sys: process.memory,
      HeapAlloc: process.heapUsed,
      HeapSys: process.heapTotal,
      HeapInuse: process.heapUsed,
    },
  };
}
