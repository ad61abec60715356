/**
 * Runs many messages through one zlib stream. Creating a stream takes ten times as long as a short
 * message, and the native memory of the discarded ones causes full garbage collections.
 */
import type { DeflateRaw, InflateRaw } from "node:zlib";
import { handleOf, memberOf } from "../handle.ts";

/**
 * Converts one message, independently of the others. The result is valid until the next call. It is
 * null if the input is invalid or the output does not fit, and the caller then uses a new stream.
 */
export type KeptZlib = (input: Uint8Array) => Uint8Array | null;

export function keptZlib(stream: DeflateRaw | InflateRaw, flush: number, bytes: number): KeptZlib {
  // Both members are internal to Node.
  const [handle, state] = [handleOf(stream), memberOf(stream, "_writeState")];
  const write = memberOf(handle, "writeSync");
  if (typeof write !== "function" || !ArrayBuffer.isView(state)) return () => null;
  const output = Buffer.allocUnsafeSlow(bytes);
  let isBad = false;
  Reflect.set(handle as object, "onerror", () => (isBad = true));
  return (input) => {
    isBad = false;
    stream.reset();
    write.call(handle, flush, input, 0, input.length, output, 0, output.length);
    const [left = 0] = state as Uint32Array;
    return isBad || left === 0 ? null : output.subarray(0, output.length - left);
  };
}
