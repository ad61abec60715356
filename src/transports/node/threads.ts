/** Node starts its pool of threads at the first use, and ends the process if a limit such as `pids_limit` leaves no room. */
import type { LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";
import { access, readFileSync } from "node:fs";

/** With room for so many more, the pool and the workers for bcrypt all fit. */
const PLENTY = 16;

let hasPool: boolean | undefined;

/** Whether work may go to the pool. Under a tight limit the first call starts it with one thread, before others take the room. */
export function hasThreadPool(): boolean {
  if (hasPool !== undefined) return hasPool;
  const left = threadsLeft();
  if (left > 0 && left < PLENTY) {
    process.env["UV_THREADPOOL_SIZE"] = "1";
    access(".", () => {});
  }
  return (hasPool = left > 0);
}

/** A host name's addresses: the system's resolver runs in the pool. */
export function lookUp(host: string): Promise<LookupAddress[]> {
  return hasThreadPool()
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
