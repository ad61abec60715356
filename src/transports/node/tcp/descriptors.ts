/**
 * Detects that the process has run out of file descriptors. In that state libuv accepts and closes
 * each new connection without reporting an error, so listeners have to test for it themselves.
 */
import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { clearInterval, performanceNow, setInterval, setTimeout, unref } from "../../timers.ts";
import type { Timer } from "../../timers.ts";

/** Other code of the process can use up the descriptors too, without any accept. */
const CHECK_INTERVAL_MS = 1000;
/** A check takes two system calls, and libuv accepts one connection per event loop iteration. */
const ACCEPT_DELAY_MS = 10;
const REPORT_INTERVAL_MS = 10_000;

interface Watcher {
  readonly report: (error: Error) => void;
  reportedAt: number;
}

/** The limit is the process's, so one timer serves all listeners. */
const watchers = new Set<Watcher>();
let timer: Timer | undefined;
let isCheckQueued = false;

/**
 * Calls `report` with `EMFILE` or `ENFILE` while no descriptor is free, at most every ten seconds.
 * Returns a function that ends the watch.
 */
export function watchDescriptors(report: (error: Error) => void): () => void {
  const watcher = { report, reportedAt: -Infinity };
  if (watchers.size === 0) timer = unref(setInterval(check, CHECK_INTERVAL_MS));
  watchers.add(watcher);
  return () => {
    if (watchers.delete(watcher) && watchers.size === 0) clearInterval(timer);
  };
}

/** Call after an accept. The accepts of a short time share one check. */
export function checkDescriptorsSoon(): void {
  if (isCheckQueued) return;
  isCheckQueued = true;
  unref(setTimeout(check, ACCEPT_DELAY_MS));
}

function check(): void {
  isCheckQueued = false;
  const error = exhaustion();
  if (error === null) return;
  const now = performanceNow();
  for (const watcher of watchers) {
    if (now - watcher.reportedAt < REPORT_INTERVAL_MS) continue;
    watcher.reportedAt = now;
    watcher.report(error);
  }
}

function exhaustion(): Error | null {
  try {
    closeSync(openSync(devNull, "r"));
    return null;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "EMFILE" && code !== "ENFILE") return null;
    const advice = code === "EMFILE" ? "; raise the limit with ulimit -n or LimitNOFILE" : "";
    return Object.assign(new Error(`too many open files${advice}`), { code });
  }
}
