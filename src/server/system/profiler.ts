/** Records profiles of this thread with V8's profilers, for `nats server request profile`. */
import type { HeapProfiler, Profiler } from "node:inspector";
import { Session } from "node:inspector/promises";
import { promisify } from "node:util";
import { getHeapStatistics } from "node:v8";
import { gzip } from "node:zlib";
import type { Millis } from "../../core/index.ts";
import type { ProfileName } from "./profilez.ts";
import { Timer } from "../../runtime/timer.ts";
import { type CallNode, encodePprof } from "./pprof.ts";

/** 100 samples per second, as in Go. */
const SAMPLE_MICROS = 10_000;
/** The mean distance between two sampled allocations. */
const SAMPLE_BYTES = 8192;
const NANOS_PER_MICRO = 1000;
const OLDER_OBJECTS = { functionName: "(allocated before the profile)", url: "", lineNumber: -1 };

/** The profilers that are running. The servers of one thread share them. */
const running = new Set<"cpu" | "heap">();

/** Resolves with a gzipped pprof file. The session is in-process, and opens no port. */
export async function recordProfile(name: ProfileName, duration: Millis): Promise<Uint8Array> {
  const profiler = name === "cpu" ? "cpu" : "heap";
  if (running.has(profiler)) throw new Error(`${profiler} profiling already in use`);
  const session = new Session();
  session.connect();
  running.add(profiler);
  try {
    const roots = await RECORDERS[name](session, duration);
    return await promisify(gzip)(encodePprof({ ...VALUE_TYPES[name], duration, roots }));
  } finally {
    running.delete(profiler);
    session.disconnect();
  }
}

const VALUE_TYPES = {
  cpu: { type: "cpu", unit: "nanoseconds" },
  heap: { type: "inuse_space", unit: "bytes" },
  allocs: { type: "alloc_space", unit: "bytes" },
};

const RECORDERS = {
  async cpu(session: Session, duration: Millis): Promise<readonly CallNode[]> {
    await session.post("Profiler.enable");
    await session.post("Profiler.setSamplingInterval", { interval: SAMPLE_MICROS });
    await session.post("Profiler.start");
    await wait(duration);
    return cpuTree((await session.post("Profiler.stop")).profile);
  },
  /** V8 knows the origin only of objects that it sampled. One entry stands for all others. */
  async heap(session: Session, duration: Millis): Promise<readonly CallNode[]> {
    const { children } = await sampleHeap(session, duration, false);
    const sampled = children.reduce((sum, node) => sum + totalOf(node), 0);
    const value = Math.max(0, getHeapStatistics().used_heap_size - sampled);
    return [...children, { callFrame: OLDER_OBJECTS, value, children: [] }];
  },
  async allocs(session: Session, duration: Millis): Promise<readonly CallNode[]> {
    return (await sampleHeap(session, duration, true)).children;
  },
};

function wait(duration: Millis): Promise<void> {
  return new Promise((resolve) => new Timer(resolve, { unref: true }).after(duration));
}

/** The first node is V8's root, which is not a function. */
function cpuTree({ nodes }: Profiler.Profile): readonly CallNode[] {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const childrenOf = (parent: Profiler.ProfileNode | undefined): CallNode[] =>
    (parent?.children ?? []).flatMap((id) => {
      const node = byId.get(id);
      if (node === undefined || node.callFrame.functionName === "(idle)") return [];
      const value = (node.hitCount ?? 0) * SAMPLE_MICROS * NANOS_PER_MICRO;
      return { callFrame: node.callFrame, value, children: childrenOf(node) };
    });
  return childrenOf(nodes[0]);
}

async function sampleHeap(
  session: Session,
  duration: Millis,
  keepsFreed: boolean,
): Promise<CallNode> {
  const options = {
    samplingInterval: SAMPLE_BYTES,
    includeObjectsCollectedByMajorGC: keepsFreed,
    includeObjectsCollectedByMinorGC: keepsFreed,
  };
  await session.post("HeapProfiler.startSampling", options);
  await wait(duration);
  return heapTree((await session.post("HeapProfiler.stopSampling")).profile.head);
}

function heapTree({
  callFrame,
  selfSize,
  children,
}: HeapProfiler.SamplingHeapProfileNode): CallNode {
  return { callFrame, value: selfSize, children: children.map(heapTree) };
}

function totalOf({ value, children }: CallNode): number {
  return children.reduce((sum, child) => sum + totalOf(child), value);
}
