/**
 * What the operating system knows of a process: CPU seconds used and memory held, read from /proc.
 * Elsewhere than on Linux the answers are NaN and the columns that need them stay empty.
 */
import { readdirSync, readFileSync } from "node:fs";

const CLOCK_TICKS_PER_SECOND = 100;

/**
 * @param {number} pid
 * @returns {number} user and system CPU seconds since the process began.
 */
export function cpuSeconds(pid) {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return (Number(fields[11]) + Number(fields[12])) / CLOCK_TICKS_PER_SECOND;
  } catch {
    return Number.NaN;
  }
}

/**
 * The same in nanosecond steps instead of 10 ms, for light loads. It leaves out threads that have ended.
 * @param {number} pid
 */
export function exactCpuSeconds(pid) {
  try {
    const nanos = readdirSync(`/proc/${pid}/task`).map((task) =>
      Number.parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, "latin1")),
    );
    return nanos.reduce((sum, part) => sum + part, 0) / 1e9;
  } catch {
    return cpuSeconds(pid);
  }
}

/** The CPU time of V8's background threads, which compile code and collect garbage. @param {number} pid */
export function v8WorkerSeconds(pid) {
  try {
    const nanos = readdirSync(`/proc/${pid}/task`)
      .map((task) => `/proc/${pid}/task/${task}`)
      .filter((task) => readFileSync(`${task}/comm`, "latin1").includes("V8Worker"))
      .map((task) => Number.parseInt(readFileSync(`${task}/schedstat`, "latin1")));
    return nanos.reduce((sum, part) => sum + part, 0) / 1e9;
  } catch {
    return Number.NaN;
  }
}

/** The bytes that a process has written to sockets and files. @param {number} pid */
export const bytesWritten = (pid) => ioCounter(pid, /wchar: (\d+)/);

/** The bytes that it has read from them. @param {number} pid */
export const bytesRead = (pid) => ioCounter(pid, /rchar: (\d+)/);

/** @param {number} pid @param {RegExp} line */
function ioCounter(pid, line) {
  try {
    return Number(line.exec(readFileSync(`/proc/${pid}/io`, "latin1"))?.[1]);
  } catch {
    return Number.NaN;
  }
}

/**
 * @param {number} pid
 * @returns {{ residentBytes: number, peakBytes: number }}
 */
export function memory(pid) {
  try {
    const status = readFileSync(`/proc/${pid}/status`, "latin1");
    const field = (/** @type {string} */ name) =>
      Number(new RegExp(`${name}:\\s+(\\d+) kB`).exec(status)?.[1]) * 1024;
    return { residentBytes: field("VmRSS"), peakBytes: field("VmHWM") };
  } catch {
    return { residentBytes: Number.NaN, peakBytes: Number.NaN };
  }
}

/** Its open files and sockets. @param {number} pid */
export const openFiles = (pid) => readdirSync(`/proc/${pid}/fd`).length;

/** Returns a function that reports the share of CPU time withheld by the hypervisor since this call. */
export function stealMeter() {
  const began = machineTicks();
  return () => {
    const ticks = machineTicks().map((now, i) => now - Number(began[i]));
    return Number(ticks.at(-1)) / ticks.reduce((sum, part) => sum + part, 0);
  };
}

/** The machine's CPU time by kind. The last kind is steal time. */
function machineTicks() {
  try {
    return readFileSync("/proc/stat", "latin1").split(/\s+/).slice(1, 9).map(Number);
  } catch {
    return [];
  }
}
