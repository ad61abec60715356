/**
 * A TCP proxy that can throttle, delay, stall or cut real connections. It reads only a little
 * ahead, so excess data backs up in the sender's kernel, as on a slow network.
 */
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { clearInterval, setInterval, setTimeout } from "../../transports/timers.ts";
import { GossipFilter } from "./gossip-filter.ts";

export interface FaultProxyOptions {
  /** The port of the target server. */
  readonly port: number;
  readonly host?: string;
  /**
   * The bandwidth towards the target, in bytes per second. `down` is the reverse. Default: no
   * limit.
   */
  readonly up?: number;
  readonly down?: number;
  /** The added latency in each direction, in milliseconds. */
  readonly delay?: number;
  /**
   * By default, the addresses that the server announces to clients and leaf nodes are replaced with
   * the proxy's, so that nobody reconnects around it. `true` forwards them unchanged. Addresses
   * inside TLS or WebSocket cannot be replaced: set `ignoreDiscoveredServers` on such a remote, or
   * `ignoreClusterUpdates` on such a client.
   */
  readonly passGossip?: boolean;
}

const TICK_MS = 20;
const SEGMENT_BYTES = 1448;
/** The number of bytes that one direction buffers before it stops reading. */
const MAX_READ_AHEAD = 16 * 1024;

interface LaneOptions {
  readonly bytesPerSecond: number;
  readonly delay: number;
  readonly gossip?: GossipFilter | null;
}

/** One direction of one connection. */
class Lane {
  readonly #from: Socket;
  readonly #to: Socket;
  readonly #count: (bytes: number) => void;
  bytesPerSecond: number;
  isStalled = false;
  #held: Buffer[] = [];
  #heldBytes = 0;
  #credit = 0;

  constructor(
    from: Socket,
    to: Socket,
    { bytesPerSecond, delay, gossip }: LaneOptions,
    count: (bytes: number) => void,
  ) {
    this.#from = from;
    this.#to = to;
    this.bytesPerSecond = bytesPerSecond;
    this.#count = count;
    from.on("data", (received: Buffer) => {
      const chunk = gossip?.filter(received) ?? received;
      if (chunk.length === 0) return;
      // Timers with equal delays fire in order, so the chunks stay in order.
      if (delay > 0) setTimeout(() => this.#read(chunk), delay);
      else this.#read(chunk);
    });
  }

  #read(chunk: Buffer): void {
    this.#held.push(chunk);
    this.#heldBytes += chunk.length;
    this.#forward();
    if (this.#heldBytes > MAX_READ_AHEAD) this.#from.pause();
  }

  tick(): void {
    this.#credit += (this.bytesPerSecond * TICK_MS) / 1000;
    this.#forward();
  }

  #forward(): void {
    // The rate may have been lowered since the credit was earned.
    this.#credit = Math.min(this.#credit, Math.max(this.bytesPerSecond / 5, 1));
    if (this.isStalled || this.#to.destroyed) return;
    const isFree = this.bytesPerSecond === Number.POSITIVE_INFINITY;
    let left = isFree ? this.#heldBytes : Math.min(Math.floor(this.#credit), this.#heldBytes);
    while (left > 0) {
      const [chunk = Buffer.alloc(0)] = this.#held;
      const part = chunk.subarray(0, left);
      if (part.length === chunk.length) this.#held.shift();
      else this.#held[0] = chunk.subarray(part.length);
      left -= part.length;
      this.#heldBytes -= part.length;
      if (!isFree) this.#credit -= part.length;
      this.#count(part.length);
      this.#to.write(part);
    }
    if (this.#heldBytes <= MAX_READ_AHEAD && this.#to.writableLength <= MAX_READ_AHEAD) {
      this.#from.resume();
    } else this.#from.pause();
  }
}

interface Pair {
  readonly near: Socket;
  readonly far: Socket;
  readonly up: Lane;
  readonly down: Lane;
}

/** Node cannot reset a socket that is shutting down. It leaks the handle, and never exits. */
function reset(socket: Socket): void {
  if (socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}

export class FaultProxy {
  /** The total number of accepted connections. */
  connections = 0;
  /** Bytes forwarded towards the target, and back. */
  bytesUp = 0;
  bytesDown = 0;
  /** The TCP segments that the input of both directions would take on Ethernet. */
  segments = 0;
  readonly #options: FaultProxyOptions;
  readonly #server: Server;
  readonly #pairs = new Set<Pair>();
  readonly #timer: NodeJS.Timeout;
  #isRefusing = false;
  #up: number;
  #down: number;

  /** Listens on a free port of 127.0.0.1. */
  static async start(options: FaultProxyOptions): Promise<FaultProxy> {
    const proxy = new FaultProxy(options);
    await new Promise<void>((resolve, reject) => {
      proxy.#server.once("error", reject);
      proxy.#server.listen({ port: 0, host: "127.0.0.1", exclusive: true }, resolve);
    });
    return proxy;
  }

  private constructor(options: FaultProxyOptions) {
    this.#options = options;
    this.#up = options.up ?? Number.POSITIVE_INFINITY;
    this.#down = options.down ?? Number.POSITIVE_INFINITY;
    this.#server = createServer((near) => this.#accept(near));
    this.#timer = setInterval(() => this.#tick(), TICK_MS);
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Connections that are open now. */
  get open(): number {
    return this.#pairs.size;
  }

  /** Changes the bandwidth of open and future connections, in bytes per second. */
  throttle(up: number, down: number): void {
    this.#up = up;
    this.#down = down;
    for (const pair of this.#pairs) {
      pair.up.bytesPerSecond = up;
      pair.down.bytesPerSecond = down;
    }
  }

  /** Silently stops forwarding on the open connections. `stall(false)` resumes it. */
  stall(isStalled = true): void {
    for (const pair of this.#pairs) {
      pair.up.isStalled = pair.down.isStalled = isStalled;
    }
  }

  /** Resets new connections while `isRefusing` is true. */
  refuse(isRefusing: boolean): void {
    this.#isRefusing = isRefusing;
  }

  /** Resets all connections; new ones are accepted, unless `refuse` says otherwise. */
  cut(): void {
    for (const { near, far } of this.#pairs) {
      reset(near);
      reset(far);
    }
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    const closed = new Promise((resolve) => this.#server.close(resolve));
    for (const { near, far } of this.#pairs) {
      near.destroy();
      far.destroy();
    }
    await closed;
  }

  #tick(): void {
    for (const pair of this.#pairs) {
      pair.up.tick();
      pair.down.tick();
    }
  }

  #accept(near: Socket): void {
    if (this.#isRefusing) {
      near.resetAndDestroy();
      return;
    }
    this.connections++;
    const { host = "127.0.0.1", port, delay = 0, passGossip = false } = this.#options;
    const gossip = passGossip ? null : new GossipFilter(`127.0.0.1:${this.port}`);
    const far = connect({ host, port, noDelay: true });
    near.setNoDelay(true);
    const pair: Pair = {
      near,
      far,
      up: new Lane(
        near,
        far,
        { bytesPerSecond: this.#up, delay },
        (bytes) => (this.bytesUp += bytes),
      ),
      down: new Lane(
        far,
        near,
        { bytesPerSecond: this.#down, delay, gossip },
        (bytes) => (this.bytesDown += bytes),
      ),
    };
    this.#pairs.add(pair);
    const end = (): void => {
      this.#pairs.delete(pair);
      near.destroy();
      far.destroy();
    };
    for (const socket of [near, far]) {
      socket.on(
        "data",
        ({ length }: Buffer) => (this.segments += Math.ceil(length / SEGMENT_BYTES)),
      );
      // An error or close on either socket ends both.
      socket.on("error", end);
      socket.on("close", end);
    }
  }
}
