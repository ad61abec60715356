/** Reserves TCP ports, so that parallel tests never choose the same one. */
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";

const HOST = "127.0.0.1";
/** Above the ports that browsers block, and below those of outgoing connections. */
const FIRST = 11_000;
const END = 30_000;
const MAX_ATTEMPTS = 100;

/**
 * Returns `count` free TCP ports. A UDP socket of the same number reserves each of them until the
 * process ends. `test/conformance/lib.py` follows the same convention.
 */
export function reservePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, () => reservePort()));
}

async function reservePort(): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    const port = randomInt(FIRST, END);
    const reservation = createSocket("udp4").unref();
    try {
      await once(reservation.bind(port, HOST), "listening");
      const probe = createServer((socket) => socket.destroy());
      await once(probe.listen(port, HOST), "listening");
      await once(probe.close(), "close");
      return port;
    } catch (error) {
      reservation.close();
      if (attempt === MAX_ATTEMPTS) throw error;
    }
  }
}
