/** Finds how much memory the process may use: the machine's, or the lowest limit of its cgroups. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { querySystem } from "../system-query.ts";

const textIn = (path: string): string => querySystem(() => readFileSync(path, "latin1"), "");

/**
 * Node's own figure is only a fallback. It ignores the limits of parent groups, and in version 1 it
 * takes the soft limit, which a process may exceed, for the hard one.
 */
export function memoryLimit(): number {
  return Math.min(totalmem(), cgroupLimit(textIn) ?? (process.constrainedMemory() || Infinity));
}

/** Null if no group can be read. `read` returns "" for a missing file. */
export function cgroupLimit(read: (path: string) => string): number | null {
  const groups = read("/proc/self/cgroup");
  const v1 = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)/m.exec(groups);
  const own = (v1 ?? /^0::(.*)/m.exec(groups))?.[1];
  if (own === undefined) return null;
  const texts: string[] = [];
  // A container may have its own group at the root, so every level is tried.
  let folder = v1 === null ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory";
  for (const name of ["", ...own.split("/").filter(Boolean)]) {
    folder += `${name}/`;
    if (v1 === null) texts.push(read(`${folder}memory.max`), read(`${folder}memory.high`));
    else {
      // This line also covers the parents that a container cannot see.
      const ofParents = /^hierarchical_memory_limit (\d+)/m.exec(read(`${folder}memory.stat`));
      texts.push(read(`${folder}memory.limit_in_bytes`), ofParents?.[1] ?? "");
    }
  }
  const limits = texts.filter((text) => text !== "").map((text) => Number(text) || Infinity);
  return limits.length === 0 ? null : Math.min(...limits);
}
