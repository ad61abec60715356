/** Node's internal handle of a socket, which is not in its types: whatever is asked of one is checked first. */
import { readSync } from "node:fs";

/** More than kernels keep for one socket by default. */
const UNREAD_MOST = 8 * 1024 * 1024;

/** The part of node's internal TCP handle that moving it needs. */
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

/** `bytesWritten` counts what libuv was given, `writeQueueSize` what it still holds. */
export function kernelTook(handle: unknown): number {
  return (
    Number(memberOf(handle, "bytesWritten") ?? 0) - Number(memberOf(handle, "writeQueueSize") ?? 0)
  );
}

export function memberOf(handle: unknown, name: string): unknown {
  return typeof handle === "object" && handle !== null ? Reflect.get(handle, name) : undefined;
}

/** What the kernel still has of a socket that was reset, in chunks of `size` bytes at most. Linux keeps it; others may not. */
export function unread(descriptor: number, size: number): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  const buffer = Buffer.allocUnsafeSlow(size);
  try {
    while (chunks.length * size < UNREAD_MOST) {
      const length = readSync(descriptor, buffer);
      if (length === 0) break;
      chunks.push(new Uint8Array(buffer.subarray(0, length)));
    }
  } catch {
    // Nothing more has come, or the system has no descriptors.
  }
  return chunks;
}
