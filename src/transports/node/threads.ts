/**
 * Sizes libuv's thread pool to the available threads. Node starts the pool on first use, and aborts
 * the process if a limit such as `pids_limit` prevents that.
 */
import { spawnSync } from "node:child_process";
import { access, readdirSync, readFileSync } from "node:fs";
import { threadPoolSize } from "../../core/index.ts";
import { performanceNow } from "../timers.ts";

/** Each sync holds a thread. This pool takes about 0.8 MB more memory than the default one. */
const LARGE_POOL_SIZE = 64;
/** The number of threads that Node starts by itself. */
const NODES_OWN = 7;
const GROUPS = "/proc/self/cgroup";
/** With this many threads available, the limit is not reached by accident. */
const PLENTY = 1024;

/** The limits are read again after this many ms, until the pool has started. */
const RETRY_INTERVAL = 1000;

let size: number | undefined;
let checkedAt = 0;
let plentyUntil = 0;

/**
 * Starts the pool now if the thread limit is tight or unknown, so that a peer cannot trigger it at
 * a bad time. Returns false if no thread is available.
 */
export function prepareThreads(): boolean {
  return (size === undefined && hasPlenty()) || poolThreads() > 0;
}

/** Reading the limits is a sixth of a server's start, so servers that start together share it. */
function hasPlenty(): boolean {
  if (performanceNow() < plentyUntil) return true;
  if (isProcHidden() || threadsLeft() < PLENTY) return false;
  plentyUntil = performanceNow() + RETRY_INTERVAL;
  return true;
}

/** The pool's size; check it before each use. The first call starts as many threads as fit. */
export function poolThreads(): number {
  if (size !== undefined && (size > 0 || performanceNow() < checkedAt + RETRY_INTERVAL))
    return size;
  checkedAt = performanceNow();
  const wanted = threadPoolSize(process.env["UV_THREADPOOL_SIZE"]);
  size = Math.max(0, Math.min(wanted, threadsLeft()));
  // Threads in other containers count towards the user's limit too, and only a trial reveals them.
  if (!isProcHidden() && leftToUser() < PLENTY) while (size > 0 && !canStart(size)) size--;
  if (size === 0) return size;
  if (size < wanted) process.env["UV_THREADPOOL_SIZE"] = String(size);
  access(".", () => {});
  return size;
}

/**
 * Starts a pool in which many streams can sync at once, unless the user has chosen a size or a limit is
 * near. Only the owner of the process may call this, before anything uses the pool.
 */
export function startLargePool(): void {
  const { env } = process;
  if (size !== undefined || env["UV_THREADPOOL_SIZE"] !== undefined || !fitsLargePool()) return;
  const before = ownThreads();
  env["UV_THREADPOOL_SIZE"] = String(LARGE_POOL_SIZE);
  access(".", () => {});
  // A preloaded module has already started the pool.
  if (ownThreads() < before + LARGE_POOL_SIZE) delete env["UV_THREADPOOL_SIZE"];
  size = threadPoolSize(env["UV_THREADPOOL_SIZE"]);
}

function fitsLargePool(): boolean {
  if (isProcHidden() || threadsLeft() < 4 * LARGE_POOL_SIZE) return false;
  // Each thread reserves 8 MB for its stack.
  const isSpaceLimited = numberIn("/proc/self/limits", /^Max address space +(\d+)/m) > 0;
  if (isSpaceLimited || numberIn("/proc/sys/vm/overcommit_memory") === 2) return false;
  // Only a container's root group has this file. The limits of its parents are hidden.
  const isContained =
    textIn("/sys/fs/cgroup/pids.max") + textIn("/sys/fs/cgroup/pids/pids.max") !== "";
  return !(isContained || leftToUser() < PLENTY) || canStart(LARGE_POOL_SIZE + NODES_OWN);
}

const ownThreads = (): number => numberIn("/proc/self/status", /^Threads:\s+(\d+)/m);

/** The threads still allowed by the process's control groups and the user's limit. Linux only. */
function threadsLeft(): number {
  const left = [leftToUser()];
  const own = /^\d+:pids:(.*)/m.exec(textIn(GROUPS)) ?? /^0::(.*)/m.exec(textIn(GROUPS));
  for (const root of ["/sys/fs/cgroup", "/sys/fs/cgroup/pids"]) {
    let group = "";
    for (const name of ["", ...(own?.[1]?.split("/").filter(Boolean) ?? [])]) {
      group += `${name}/`;
      left.push(numberIn(`${root}${group}pids.max`) - numberIn(`${root}${group}pids.current`));
    }
  }
  return Math.min(...left.filter((one) => !Number.isNaN(one)));
}

function leftToUser(): number {
  if (isProcHidden()) return reportedLimit() - NODES_OWN;
  // The host's root user has no such limit.
  if (process.getuid?.() === 0 && numberIn("/proc/self/uid_map", /^\s*0\s+(\d+)/) === 0) return NaN;
  const limit = numberIn("/proc/self/limits", /^Max processes +(\d+)/m);
  const atLeast = limit - numberIn("/proc/loadavg", /\/(\d+)/);
  return atLeast < PLENTY ? limit - threadsOfUser() : atLeast;
}

/**
 * Tests whether `count` processes can run at once, with a chain of `xargs` that each start the
 * next. Returns true if the test cannot be run.
 */
function canStart(count: number): boolean {
  const [first, ...others] = [...Array<string>(count - 1).fill("xargs"), "true"];
  try {
    const { status, error } = spawnSync(first, others, { stdio: "ignore" });
    return error === undefined ? status === 0 : !error.message.includes("EAGAIN");
  } catch {
    return true;
  }
}

/** Whether Node's permission model hides the files that hold the limits. */
const isProcHidden = (): boolean =>
  process.platform === "linux" &&
  "permission" in process &&
  !process.permission.has("fs.read", GROUPS);

function reportedLimit(): number {
  const { userLimits } = process.report.getReport() as {
    userLimits?: Record<string, { soft: unknown }>;
  };
  return process.getuid?.() === 0 ? NaN : Number(userLimits?.["max_user_processes"]?.soft);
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

const numberIn = (file: string, pattern = /^(\d+)/): number =>
  Number(pattern.exec(textIn(file))?.[1]);

function textIn(file: string): string {
  try {
    return readFileSync(file, "latin1");
  } catch {
    return "";
  }
}
