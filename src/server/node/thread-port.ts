/**
 * In-process clients of another thread: each has a port, over which the bytes of its connection go. The engine's thread
 * opens the ports that it is handed; the client's thread has a door that looks like the server itself.
 */
import type { MessagePort } from "node:worker_threads";
import { memoryPair, type MemoryWire } from "../../transports/memory/index.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import type { InProcessConnector } from "../program/in-process.ts";
import { NO_HANDLER } from "../../transports/wire.ts";

/** Lets the client at the other end of the port in. */
export function openPort(server: InProcessConnector, port: MessagePort): void {
  const pair = memoryPair({ schedule: queueMicrotask, host: "in-process" }, NO_HANDLER, NO_HANDLER);
  joinPort(pair.a, port);
  server.openInProcess(pair.b);
}

/** The server of another thread, for one connection. */
export function doorThrough(port: MessagePort, maxPending: number): InProcessConnector {
  return {
    openInProcess: (wire) => joinPort(wire, port),
    engine: { options: { maxPending } },
  };
}

/** What comes out of the wire goes into the port, and the other way round; they end together. */
function joinPort(wire: MemoryWire, port: MessagePort): void {
  wire.handler = {
    // The wire's chunks are copies of their own, and the port copies them once more.
    data: (chunk) => port.postMessage(chunk),
    drained: () => {},
    closed: () => port.close(),
  };
  port.on("message", (chunk: Uint8Array) => void wire.write(chunk));
  port.on("close", () => wire.destroy());
  wire.resume();
}
