/**
 * Returns freed memory to the kernel. glibc keeps what V8's compilers and a backlog's buffers have
 * freed, unless it is at the end of the heap.
 */
import type { Options } from "../../config/index.ts";
import { querySystem } from "../../platform/system-query.ts";

const TRIM_INTERVAL = 20_000;
/** A trim visits every free block, so its pause grows with the heap. */
const MAX_RESIDENT_BYTES = 256e6;

type Trim = (keptBytes: bigint) => number;

/**
 * Calls glibc's `malloc_trim` at intervals. Only the executable does, because its version of
 * `node:ffi` is known. A hub does not, because each pause would delay all of its devices.
 */
export function returnFreedMemory({ leafnodes }: Options): void {
  if (leafnodes.port !== 0 || !isExecutable()) return;
  let trim: Trim | null | undefined;
  const timer = setInterval(() => {
    // The resident set is unknown while no file descriptor is free, which would also fail the load.
    if (querySystem(() => process.memoryUsage.rss(), Infinity) > MAX_RESIDENT_BYTES) return;
    if (trim === undefined) trim = loadTrim();
    if (trim === null) clearInterval(timer);
    else trim(0n);
  }, TRIM_INTERVAL).unref();
}

/** Bun and Deno lack the module. */
function isExecutable(): boolean {
  return querySystem(() => process.getBuiltinModule("node:sea").isSea(), false);
}

/** Null without glibc, `node:ffi` or the permission to use it. The server then only needs more memory. */
function loadTrim(): Trim | null {
  try {
    const ffi = process.getBuiltinModule("node:ffi");
    return ffi.dlopen("libc.so.6", { malloc_trim: { arguments: ["u64"], return: "i32" } }).functions
      .malloc_trim;
  } catch {
    return null;
  }
}
