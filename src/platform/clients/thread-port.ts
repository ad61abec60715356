/**
 * Connects an in-process client on another thread to the server, through one `MessagePort` per
 * connection. The server's thread calls `openPort`, and the client's thread uses `portConnector`.
 */
import type { MessagePort } from "node:worker_threads";
import { memoryPair, type MemoryWire } from "../../transports/memory/index.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import type { InProcessConnector } from "../../runtime/program/in-process.ts";
import { NO_HANDLER } from "../../transports/wire.ts";

/** Accepts the client at the other end of the port. */
export function openPort(server: InProcessConnector, port: MessagePort): void {
  const pair = memoryPair({ schedule: queueMicrotask, host: "in-process" }, NO_HANDLER, NO_HANDLER);
  joinPort(pair.a, port);
  server.openInProcess(pair.b);
}

/** A stand-in for a server on another thread, good for one connection. */
export function portConnector(port: MessagePort, maxPending: number): InProcessConnector {
  return {
    openInProcess: (wire) => joinPort(wire, port),
    engine: { options: { maxPending } },
  };
}

/** Pipes the wire and the port into each other. Closing either one closes both. */
function joinPort(wire: MemoryWire, port: MessagePort): void {
  wire.handler = {
    // The chunk can be posted as it is, because `postMessage` copies it.
    data: (chunk) => port.postMessage(chunk),
    drained: () => {},
    closed: () => port.close(),
  };
  port.on("message", (chunk: Uint8Array) => void wire.write(chunk));
  port.on("close", () => wire.destroy());
  wire.resume();
}
