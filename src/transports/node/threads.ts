/** Node starts its pool of threads at the first use, and ends the process if a limit such as `pids_limit` leaves no room. */
import type { LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";
import { access, readdirSync, readFileSync } from "node:fs";
import { performanceNow } from "../timers.ts";

const USUAL = 4;
/** A limit that leaves room for so many is not reached by accident. */
const PLENTY = 1024;

/** Without room, it is looked for again after so many ms. */
const LOOK_EVERY = 1000;

let size: number | undefined;
let lookedAt = 0;

/** Starts the pool now if the limit is tight, before others take the room. False: there is no room. */
export function prepareThreads(): boolean {
  return (size === undefined && threadsLeft() >= PLENTY) || poolThreads() > 0;
}

/** Ask before each use. The first call starts the pool, with as many threads as fit. */
export function poolThreads(): number {
  if (size !== undefined && (size > 0 || performanceNow() < lookedAt + LOOK_EVERY)) return size;
  lookedAt = performanceNow();
  const wanted = Number(process.env["UV_THREADPOOL_SIZE"]) || USUAL;
  size = Math.max(0, Math.min(wanted, threadsLeft()));
  if (size === 0) return size;
  if (size < wanted) process.env["UV_THREADPOOL_SIZE"] = String(size);
  access(".", () => {});
  return size;
}

/** A host name's addresses: the system's resolver runs in the pool. */
export function lookUp(host: string): Promise<LookupAddress[]> {
  return poolThreads() > 0
    ? lookup(host, { all: true })
    : Promise.reject(new Error("no thread is left for it"));
}

/** By the container's limit, and by the user's. Linux only. */
function threadsLeft(): number {
  const left = [
    numberIn("/sys/fs/cgroup/pids.max") - numberIn("/sys/fs/cgroup/pids.current"),
    numberIn("/sys/fs/cgroup/pids/pids.max") - numberIn("/sys/fs/cgroup/pids/pids.current"),
    leftToUser(),
  ];
  return Math.min(...left.filter((one) => !Number.isNaN(one)));
}

function leftToUser(): number {
  // The machine's own root has no such limit.
  if (process.getuid?.() === 0 && numberIn("/proc/self/uid_map", /^\s*0\s+(\d+)/) === 0) return NaN;
  const most = numberIn("/proc/self/limits", /^Max processes +(\d+)/m);
  const atLeast = most - numberIn("/proc/loadavg", /\/(\d+)/);
  return atLeast < PLENTY ? most - threadsOfUser() : atLeast;
}

function threadsOfUser(): number {
  const own = new RegExp(`^Uid:\\s+${process.getuid?.()}\\s[^]*^Threads:\\s+(\\d+)`, "m");
  try {
    const processes = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
    return processes.reduce((sum, pid) => sum + (numberIn(`/proc/${pid}/status`, own) || 0), 0);
  } catch {
    return NaN;
  }
}

function numberIn(file: string, pattern = /^(\d+)/): number {
  try {
    return Number(pattern.exec(readFileSync(file, "latin1"))?.[1]);
  } catch {
    return NaN;
  }
}
