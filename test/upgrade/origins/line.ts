/** A faulty line between servers: TCP proxies whose connections share a delay and their faults. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const HOST = "127.0.0.1";

interface Connection {
  readonly dialler: Socket;
  readonly listener: Socket;
}

export class Line {
  readonly #delay: number;
  readonly #proxies: Server[] = [];
  readonly #sockets = new Set<Socket>();
  /** The connections that still carry data. */
  readonly #connections = new Set<Connection>();
  /** Faults may overlap, so these are counts. */
  #outages = 0;
  #holds = 0;
  #held: (() => void)[] = [];

  constructor(roundTrip = 0) {
    this.#delay = roundTrip / 2;
  }

  /** Returns an address that leads over this line to the port. */
  async to(port: number): Promise<string> {
    const proxy = createServer({ noDelay: true }, (dialler) => this.#accept(dialler, port));
    this.#proxies.push(proxy);
    await once(proxy.listen(0, HOST), "listening");
    return `${HOST}:${(proxy.address() as AddressInfo).port}`;
  }

  /** Resets the connections. An end that is left out hears nothing for `seconds`, as behind a NAT. */
  async reset(ends: "both" | keyof Connection, seconds = 0): Promise<void> {
    const connections = [...this.#connections];
    this.#connections.clear();
    if (ends !== "both") {
      for (const connection of connections) resetSocket(connection[ends]);
      await sleep(seconds * 1000);
    }
    for (const { dialler, listener } of connections) [dialler, listener].forEach(resetSocket);
  }

  /** Resets the connections, and refuses new ones meanwhile. */
  async outage(seconds: number): Promise<void> {
    this.#outages++;
    await this.reset("both");
    await sleep(seconds * 1000);
    this.#outages--;
  }

  /** Nothing passes meanwhile, and nothing is lost. */
  async hold(seconds: number): Promise<void> {
    this.#holds++;
    await sleep(seconds * 1000);
    if (--this.#holds === 0) for (const pass of this.#held.splice(0)) pass();
  }

  close(): void {
    for (const proxy of this.#proxies) proxy.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(dialler: Socket, port: number): void {
    this.#track(dialler);
    if (this.#outages > 0) return resetSocket(dialler);
    const listener = this.#track(connect({ port, host: HOST, noDelay: true }));
    const connection = { dialler, listener };
    this.#connections.add(connection);
    for (const [from, to] of [
      [dialler, listener],
      [listener, dialler],
    ] as const) {
      from.on("data", (chunk) => this.#carry(connection, () => to.write(chunk)));
      from.on("close", () =>
        this.#carry(connection, () => {
          this.#connections.delete(connection);
          to.end();
        }),
      );
    }
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on("error", () => {}).on("close", () => this.#sockets.delete(socket));
  }

  #carry(connection: Connection, arrive: () => void): void {
    const pass = (): void => {
      if (this.#holds > 0) this.#held.push(pass);
      else if (this.#connections.has(connection)) arrive();
    };
    // Timers with equal delays fire in order.
    if (this.#delay > 0) setTimeout(pass, this.#delay);
    else pass();
  }
}

function resetSocket(socket: Socket): void {
  if (socket.readyState === "open") socket.resetAndDestroy();
  else socket.destroy();
}
