/** Node starts its pool of threads at the first use, and ends the process if a limit such as `pids_limit` leaves no room. */
import type { LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";
import { access, readFileSync } from "node:fs";

const USUAL = 4;

let size: number | undefined;

/** The first call starts the pool, with as many threads as there is room for, before others take that room. */
export function poolThreads(): number {
  if (size !== undefined) return size;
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

/** By the container's limit, and by the user's. Linux only; the user's other processes are not seen. */
function threadsLeft(): number {
  const left = [
    numberIn("/sys/fs/cgroup/pids.max") - numberIn("/sys/fs/cgroup/pids.current"),
    numberIn("/sys/fs/cgroup/pids/pids.max") - numberIn("/sys/fs/cgroup/pids/pids.current"),
    numberIn("/proc/self/limits", /^Max processes +(\d+)/m) -
      numberIn("/proc/self/status", /^Threads:\s+(\d+)/m),
  ];
  return Math.min(...left.filter((one) => !Number.isNaN(one)));
}

function numberIn(file: string, pattern = /^(\d+)/): number {
  try {
    return Number(pattern.exec(readFileSync(file, "latin1"))?.[1]);
  } catch {
    return NaN;
  }
}
