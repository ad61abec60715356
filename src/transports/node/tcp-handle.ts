/** Node's internal handle of a socket, which is not in its types: whatever is asked of one is checked first. */
import { readSync } from "node:fs";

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

/** One more read of a socket that was reset; null if there is nothing. Linux keeps what had come, others may not. */
export function unread(descriptor: number, buffer: Uint8Array): Uint8Array | null {
  try {
    const length = readSync(descriptor, buffer);
    return length === 0 ? null : new Uint8Array(buffer.subarray(0, length));
  } catch {
    return null;
  }
}
