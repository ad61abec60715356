/**
 * Accesses Node's internal socket handle. It is not a public API, so every member is checked first.
 */
import { readSync } from "node:fs";
import { setImmediate } from "../../timers.ts";
import type { LastInput } from "../../wire.ts";
import { memberOf } from "../handle.ts";

/** The members of Node's internal TCP handle that are needed to move it to another socket. */
export interface TcpHandle {
  useUserBuffer(buffer: Uint8Array): void;
  readStop(): number;
  setNoDelay(on: boolean): number;
  reading: boolean;
}

export function isTcpHandle(value: unknown): value is TcpHandle {
  if (typeof value !== "object" || value === null) return false;
  const has = (name: string): boolean => typeof Reflect.get(value, name) === "function";
  return has("useUserBuffer") && has("readStop") && has("setNoDelay");
}

/** The total bytes that the kernel has accepted: those given to libuv, minus those still queued. */
export function kernelTook(handle: unknown): number {
  return (
    Number(memberOf(handle, "bytesWritten") ?? 0) - Number(memberOf(handle, "writeQueueSize") ?? 0)
  );
}

/** The bytes that `unread` has read in this event loop iteration. Many writes can fail at once. */
let readInRound = 0;

/**
 * Reads the remaining input of a socket that was reset; null if there is none. Linux keeps that
 * input, but other systems may not. Each socket gets `least` bytes, and more within the shared
 * `limit`.
 */
export function unread(descriptor: number, least: number, limit?: LastInput): Uint8Array | null {
  const chunks: Uint8Array[] = [];
  try {
    for (;;) {
      const buffer = Buffer.allocUnsafeSlow(least);
      const length = readSync(descriptor, buffer);
      if (length === 0) break;
      if (chunks.length > 0 && readInRound >= (limit?.maxBytes ?? 0)) {
        limit?.reached();
        break;
      }
      chunks.push(buffer.subarray(0, length));
      if (readInRound === 0) setImmediate(() => (readInRound = 0));
      readInRound += length;
    }
  } catch {
    // There is no more input, or the system has no file descriptors for sockets.
  }
  return chunks.length === 0 ? null : Buffer.concat(chunks);
}
