/** A TCP proxy with a delay, which counts its bytes and round trips. */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";

/** Long enough that an answer which takes several turns of a server's loop leaves before the next input. */
const DELAY = 100;

export class Line {
  bytes = 0;
  /** When each connection arrived. */
  readonly dials: number[] = [];
  /** For each end, the longest chain of transmissions that has reached it, each sent after the one before arrived. */
  readonly #chains = { near: 0, far: 0 };
  readonly #sockets: Socket[] = [];
  readonly #server = createServer({ noDelay: true });

  /** It comes from the order of events. Any exchange counts, such as a PING, but a silent wait does not. */
  get roundTrips(): number {
    return Math.max(this.#chains.near, this.#chains.far) / 2;
  }

  async open(port: number, target: number, firstTarget = target): Promise<void> {
    this.#server.on("connection", (near) => {
      const isFirst = this.dials.push(performance.now()) === 1;
      const far = connect({
        port: isFirst ? firstTarget : target,
        host: "127.0.0.1",
        noDelay: true,
      });
      this.#forward(near, far, "near", "far");
      this.#forward(far, near, "far", "near");
    });
    await once(this.#server.listen(port, "127.0.0.1"), "listening");
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #forward(source: Socket, sink: Socket, from: "near" | "far", to: "near" | "far"): void {
    this.#sockets.push(source);
    source.on("error", () => {}).on("close", () => setTimeout(() => sink.end(), DELAY));
    source.on("data", (chunk) => {
      const length = this.#chains[from] + 1;
      this.bytes += chunk.length;
      setTimeout(() => {
        this.#chains[to] = Math.max(this.#chains[to], length);
        sink.write(chunk);
      }, DELAY);
    });
  }
}
