/**
 * Puts the servers of both sides on one core, and their load generators on the others. The machine's
 * noise then reaches both servers at the same moments, which makes the ratio of their CPU times steady.
 */
import { spawnSync } from "node:child_process";

/** The cores that this process may use. Empty without Linux's `taskset`. */
function allowedCores() {
  const said = spawnSync("taskset", ["-pc", String(process.pid)], { encoding: "utf8" });
  if (said.status !== 0) return [];
  return (/[\d,-]+$/.exec(said.stdout.trim())?.[0] ?? "").split(",").flatMap((range) => {
    const [first = 0, last = first] = range.split("-").map(Number);
    return Array.from({ length: last - first + 1 }, (_, i) => first + i);
  });
}

const [first, ...others] = allowedCores();

/** Lists for `taskset -c`. Null if the processes cannot be kept apart. */
export const CORES =
  others.length === 0 ? null : { servers: String(first), generators: others.join(",") };

/** Its later threads and children inherit the cores. @param {number} pid @param {string} cores */
export function moveTo(pid, cores) {
  spawnSync("taskset", ["-apc", cores, String(pid)]);
}
