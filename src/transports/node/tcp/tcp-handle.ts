/** Node's internal handle of a socket, which is not in its types: whatever is asked of one is checked first. */
import { readSync } from "node:fs";
import { setImmediate } from "../../timers.ts";
import type { LastInput } from "../../wire.ts";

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

/** Of all sockets in one round of the event loop: peers can make many writes fail at once. */
let readInRound = 0;

/**
 * What the kernel still has of a socket that was reset; null if nothing. Linux keeps it, others may not. Each socket may have
 * `least` bytes, and more while the round has room.
 */
export function unread(descriptor: number, least: number, bound?: LastInput): Uint8Array | null {
  const chunks: Uint8Array[] = [];
  try {
    for (;;) {
      const buffer = Buffer.allocUnsafeSlow(least);
      const length = readSync(descriptor, buffer);
      if (length === 0) break;
      if (chunks.length > 0 && readInRound >= (bound?.most ?? 0)) {
        bound?.reached();
        break;
      }
      chunks.push(buffer.subarray(0, length));
      if (readInRound === 0) setImmediate(() => (readInRound = 0));
      readInRound += length;
    }
  } catch {
    // Nothing more has come, or the system has no descriptors.
  }
  return chunks.length === 0 ? null : Buffer.concat(chunks);
}
