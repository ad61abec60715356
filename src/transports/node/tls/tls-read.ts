/**
 * Makes a TLS socket read into a given buffer, instead of allocating one for each record. Node has
 * the `onread` option for this, but ignores it when TLS wraps an existing socket.
 */
import type { Socket } from "node:net";
import { handleOf, memberOf } from "../handle.ts";

/** Returns false, and changes nothing, if Node's internals are not as expected. */
export function readInto(
  socket: Socket,
  buffer: Uint8Array,
  onRead: (length: number, buffer: Uint8Array) => boolean,
): boolean {
  const symbols = Object.getOwnPropertySymbols(socket);
  const bufferKey = symbols.find(({ description }) => description === "kBuffer");
  const callbackKey = symbols.find(({ description }) => description === "kBufferCb");
  const handle = handleOf(socket);
  const use = memberOf(handle, "useUserBuffer");
  if (bufferKey === undefined || callbackKey === undefined || typeof use !== "function")
    return false;
  if (Reflect.get(socket, bufferKey) === buffer) return true;
  Reflect.set(socket, bufferKey, buffer);
  Reflect.set(socket, callbackKey, onRead);
  use.call(handle, buffer);
  return true;
}
