/**
 * Ports that are written down now and listened on later, or again after a restart. Port 0 does not do for that: it gives
 * one of those that the system hands out, and the next outgoing connection of any program may take it.
 */
import { randomInt } from "node:crypto";
import { createServer, type Server } from "node:net";
import { bind } from "../../transports/node/tcp/listen.ts";

/** Above the ports that browsers refuse; below those that Kubernetes (30000), Linux (32768) and others (49152) hand out. */
const FIRST = 11_000;
const END = 30_000;
/** So many may be in use before the search ends. */
const MAX_MISSES = 100;

/** `count` different ports that nobody has now. Rejects with node's error if `host` cannot be listened on. */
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

/** Windows denies access to ports that it has set aside. */
function isTaken(error: unknown): boolean {
  const code = error instanceof Error && "code" in error ? error.code : "";
  return code === "EADDRINUSE" || code === "EACCES";
}
