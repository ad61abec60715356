/** Finds how much memory the process may use: the machine's, or the lowest limit of its cgroups. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { querySystem } from "../system-query.ts";

const textIn = (path: string): string => querySystem(() => readFileSync(path, "latin1"), "");

export function memoryLimit(): number {
  return Math.min(totalmem(), cgroupLimit(textIn, process.constrainedMemory() || Infinity));
}

/**
 * Corrects the limit that Node has `reported`. Node ignores parent groups, and in version 1 it takes
 * the soft limit, which a process may exceed, for the hard one. `read` returns "" for a missing file.
 */
export function cgroupLimit(read: (path: string) => string, reported: number): number {
  const groups = read("/proc/self/cgroup");
  const v1 = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)/m.exec(groups);
  const own = (v1 ?? /^0::(.*)/m.exec(groups))?.[1];
  if (own === undefined) return reported;
  const texts: string[] = [];
  let isSoft = false;
  // A container may have its own group at the root, so every level is tried.
  let folder = v1 === null ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory";
  for (const name of ["", ...own.split("/").filter(Boolean)]) {
    folder += `${name}/`;
    if (v1 === null) texts.push(read(`${folder}memory.max`), read(`${folder}memory.high`));
    else {
      // This line also covers the parents that a container cannot see.
      const ofParents = /^hierarchical_memory_limit (\d+)/m.exec(read(`${folder}memory.stat`));
      texts.push(read(`${folder}memory.limit_in_bytes`), ofParents?.[1] ?? "");
      isSoft ||= Number(read(`${folder}memory.soft_limit_in_bytes`)) === reported;
    }
  }
  return Math.min(isSoft ? Infinity : reported, ...texts.map((text) => Number(text) || Infinity));
}
