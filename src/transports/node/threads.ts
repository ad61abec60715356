/** Node starts its pool of threads at the first use, and ends the process if a limit such as `pids_limit` leaves no room. */
import { spawnSync } from "node:child_process";
import { access, readdirSync, readFileSync } from "node:fs";
import { performanceNow } from "../timers.ts";

const USUAL = 4;
const MAX_POOL = 1024;
/** Those that Node starts by itself. */
const NODES_OWN = 7;
const GROUPS = "/proc/self/cgroup";
/** A limit that leaves room for so many is not reached by accident. */
const PLENTY = 1024;

/** Without room, it is looked for again after so many ms. */
const LOOK_EVERY = 1000;

let size: number | undefined;
let lookedAt = 0;

/** Starts the pool now if the limit is tight or unknown, so that no peer decides when. False: there is no room. */
export function prepareThreads(): boolean {
  return (size === undefined && !isBlind() && threadsLeft() >= PLENTY) || poolThreads() > 0;
}

/** Ask before each use. The first call starts the pool, with as many threads as fit. */
export function poolThreads(): number {
  if (size !== undefined && (size > 0 || performanceNow() < lookedAt + LOOK_EVERY)) return size;
  lookedAt = performanceNow();
  // As libuv reads it.
  const given = Number.parseInt(process.env["UV_THREADPOOL_SIZE"] ?? `${USUAL}`, 10) || 1;
  const wanted = given < 0 ? MAX_POOL : Math.min(given, MAX_POOL);
  size = Math.max(0, Math.min(wanted, threadsLeft()));
  // Threads in another container count towards the user's limit too, and only a trial shows them.
  if (!isBlind() && leftToUser() < PLENTY) while (size > 0 && !canStart(size)) size--;
  if (size === 0) return size;
  if (size < wanted) process.env["UV_THREADPOOL_SIZE"] = String(size);
  access(".", () => {});
  return size;
}

/** By the limits of the control groups that the process is in, and by the user's. Linux only. */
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
  if (isBlind()) return reportedLimit() - NODES_OWN;
  // The machine's own root has no such limit.
  if (process.getuid?.() === 0 && numberIn("/proc/self/uid_map", /^\s*0\s+(\d+)/) === 0) return NaN;
  const most = numberIn("/proc/self/limits", /^Max processes +(\d+)/m);
  const atLeast = most - numberIn("/proc/loadavg", /\/(\d+)/);
  return atLeast < PLENTY ? most - threadsOfUser() : atLeast;
}

/** Whether so many processes can run at once: each `xargs` starts the next, and waits. Without a way to try: true. */
function canStart(count: number): boolean {
  const [first, ...others] = [...Array<string>(count - 1).fill("xargs"), "true"];
  try {
    const { status, error } = spawnSync(first, others, { stdio: "ignore" });
    return error === undefined ? status === 0 : !error.message.includes("EAGAIN");
  } catch {
    return true;
  }
}

/** Node's permission flag may hide the files. */
const isBlind = (): boolean =>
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
