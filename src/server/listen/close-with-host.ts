/**
 * Ends attached connections when their HTTP server is closed. Node's `close()` waits for upgraded
 * sockets but never ends them, and it emits no event before it has finished waiting.
 */
import type { Socket } from "node:net";
import { nextTick } from "../../transports/timers.ts";

/** The functions that end each open connection, by HTTP server. */
const connections = new WeakMap<object, Set<() => void>>();

/** Calls `end` if `host.close()` is called while `socket` is open. */
export function closeWithHost(host: object, socket: Socket, end: () => void): void {
  const all = connections.get(host) ?? wrapClose(host);
  all.add(end);
  socket.once("close", () => all.delete(end));
}

function wrapClose(host: object): Set<() => void> {
  const all = new Set<() => void>();
  connections.set(host, all);
  const close: unknown = Reflect.get(host, "close");
  if (typeof close !== "function") return all;
  Reflect.set(host, "close", (...args: unknown[]): unknown => {
    // The caller may be a message handler, which runs inside the engine.
    nextTick(() => all.forEach((end) => end()));
    return Reflect.apply(close, host, args);
  });
  return all;
}
