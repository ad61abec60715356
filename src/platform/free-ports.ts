/**
 * Finds free ports to write into a configuration for later use. Port 0 is unsuitable: it gives an
 * ephemeral port, which any program's next outgoing connection may take.
 */
import { randomInt } from "node:crypto";
import { createServer, type Server } from "node:net";
import { bind } from "../transports/node/tcp/listen.ts";
import { isError } from "../core/bytes/error-text.ts";

/**
 * Above the ports that browsers block, and below the ranges of Kubernetes (30000), Linux (32768)
 * and other systems (49152).
 */
const FIRST = 11_000;
const END = 30_000;
/** The search gives up after this many ports that are in use. */
const MAX_MISSES = 100;

/**
 * Returns `count` distinct free ports. Rejects with Node's error if `host` cannot be listened on.
 */
export async function freePorts(count: number, host = "127.0.0.1"): Promise<number[]> {
  const held = new Map<number, Server>();
  try {
    for (let misses = 0; held.size < count;) {
      const server = createServer((socket) => socket.destroy());
      const port = randomInt(FIRST, END);
      try {
        await bind(server, { host, port });
        held.set(port, server);
      } catch (error) {
        if (++misses > MAX_MISSES || !isTaken(error)) throw error;
      }
    }
    return [...held.keys()];
  } finally {
    await Promise.all([...held.values()].map((one) => new Promise((done) => one.close(done))));
  }
}

/** Windows reports reserved ports as `EACCES`. */
function isTaken(error: unknown): boolean {
  const code = isError(error) && "code" in error ? error.code : "";
  return code === "EADDRINUSE" || code === "EACCES";
}
