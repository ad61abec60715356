/**
 * Connects an official client to a server of this process without a socket.
 * The caller supplies the client library, which differs between Node and browsers.
 */
import type * as Nats from "@nats-io/nats-core/internal";
import type {
  ConnectionOptions,
  NatsConnection,
  NatsConnectionImpl,
  ProtocolHandler,
  Server,
  Transport,
} from "@nats-io/nats-core/internal";
import {
  memoryPair,
  type MemoryWire,
  type MemoryWireHandler,
} from "../../transports/memory/index.ts";
import { FROND_VERSION } from "../version.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import { MessageError } from "./errors.ts";
import { NO_HANDLER } from "../../transports/wire.ts";

/** What a client needs of a server: the server itself, or a stand-in for one on another thread. */
export interface InProcessConnector {
  openInProcess(wire: MemoryWire): unknown;
  readonly engine: { readonly options: { readonly maxPending: number } };
}

type ClientLibrary = Pick<
  typeof Nats,
  "NatsConnectionImpl" | "ProtocolHandler" | "setTransportFactory"
>;

/** Connects; the connection ends with the server and does not reconnect. */
export async function connectWith(
  library: ClientLibrary,
  server: InProcessConnector,
  options: ConnectionOptions,
): Promise<NatsConnection> {
  // The constructor is private in the types; `connect` would take the process-wide transport.
  const Connection = library.NatsConnectionImpl as unknown as new (
    opts: ConnectionOptions,
  ) => NatsConnectionImpl;
  const connection = new Connection({
    reconnect: false,
    ...options,
    servers: "127.0.0.1:1",
    resolve: false,
  });
  const handler = new library.ProtocolHandler(connection.options, connection);
  let transport: InProcessTransport | undefined;
  useTransport(library, handler, () => (transport = new InProcessTransport(server)));
  // The client buffers without limit, so `publish` throws above `max_pending` instead.
  const publish = handler.publish.bind(handler);
  handler.publish = (subject, payload, publishOptions) => {
    if (transport !== undefined && transport.unsent > server.engine.options.maxPending) {
      throw new MessageError("MAX_PENDING", "receivers are behind: wait for flush()");
    }
    publish(subject, payload, publishOptions);
  };
  await handler.dialLoop();
  connection.protocol = handler;
  return connection as NatsConnection;
}

/** Makes one connection use `factory`, and leaves the process-wide factory as it is. */
function useTransport(
  { setTransportFactory }: ClientLibrary,
  handler: ProtocolHandler,
  factory: () => Transport,
): void {
  // Since 3.5, each connection has its own copy of the factory.
  if (Object.hasOwn(handler, "transportFactory")) {
    Object.assign(handler, { transportFactory: { factory } });
    return;
  }
  // Older clients ask the process-wide factory in `prepare`, so its result is replaced.
  let transport: Transport | undefined;
  Object.defineProperty(handler, "transport", {
    get: () => transport,
    set() {
      transport = factory();
    },
  });
  // `prepare` and `pongs` are private in the types.
  const hook = handler as unknown as { prepare: () => unknown; readonly pongs: unknown[] };
  const prepare = hook.prepare.bind(handler);
  hook.prepare = () => {
    const { length } = hook.pongs;
    try {
      return prepare();
    } catch {
      // The program has set no factory. Set one for this call only.
      hook.pongs.splice(0, hook.pongs.length - length);
      setTransportFactory({ factory });
      try {
        return prepare();
      } finally {
        setTransportFactory({});
      }
    }
  };
}

/**
 * The limit on bytes that the client has not read. Further output stays in the server, where
 * `max_pending` and backpressure apply.
 */
const MAX_UNREAD = 1024 * 1024;

class InProcessTransport implements Transport, MemoryWireHandler {
  readonly lang = "nats.js:frond";
  readonly version = FROND_VERSION;
  closeError?: Error;
  readonly #server: InProcessConnector;
  #wire: MemoryWire | null = null;
  #chunks: Uint8Array[] = [];
  #unread = 0;
  #wake: (() => void) | null = null;
  /** The server has closed the wire, but the client may not have read all of its output. */
  #isWireClosed = false;
  #hasReaderLeft = false;
  #ended = false;
  readonly #closed = Promise.withResolvers<void | Error>();

  constructor(server: InProcessConnector) {
    this.#server = server;
  }

  get isClosed(): boolean {
    return this.#ended;
  }

  /** The client's bytes that the server is not reading because of backpressure. */
  get unsent(): number {
    return this.#wire?.isHeldBack === true ? this.#wire.queued : 0;
  }

  connect(_server: Server, _options: ConnectionOptions): Promise<void> {
    const { a: local, b: remote } = memoryPair(
      // A browser's `queueMicrotask` throws if it is called as a method.
      { schedule: (task) => queueMicrotask(task), host: "in-process" },
      this,
      NO_HANDLER,
    );
    this.#wire = local;
    local.resume();
    this.#server.openInProcess(remote);
    return Promise.resolve();
  }

  data(chunk: Uint8Array): void {
    this.#chunks.push(new Uint8Array(chunk));
    this.#unread += chunk.length;
    if (this.#unread > MAX_UNREAD) this.#wire?.pause();
    this.#wake?.();
  }

  drained(): void {}

  closed(error?: Error | null): Promise<void | Error>;
  closed(error: Error | null = null): Promise<void | Error> {
    if (arguments.length > 0) this.#wireClosed(error);
    return this.#closed.promise;
  }

  /** The client hears of the close after the unread bytes, because an `-ERR` among them names the cause. */
  #wireClosed(error: Error | null): void {
    if (error !== null && !this.#ended) this.closeError = error;
    this.#isWireClosed = true;
    if (this.#hasReaderLeft) this.#end(null);
    else this.#wake?.();
  }

  async *[Symbol.asyncIterator](): AsyncIterableIterator<Uint8Array> {
    try {
      for (;;) {
        const chunk = this.#chunks.shift();
        if (chunk !== undefined) {
          const wasFull = this.#unread > MAX_UNREAD;
          this.#unread -= chunk.length;
          if (wasFull && this.#unread <= MAX_UNREAD) this.#wire?.resume();
          yield chunk;
          continue;
        }
        if (this.#ended || this.#isWireClosed) return;
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
        this.#wake = null;
      }
    } finally {
      this.#hasReaderLeft = true;
      if (this.#isWireClosed) this.#end(null);
    }
  }

  isEncrypted(): boolean {
    return false;
  }

  send(frame: Uint8Array): void {
    this.#wire?.write(frame);
  }

  close(error?: Error): Promise<void> {
    this.#wire?.end(1000);
    this.#end(error ?? null);
    return Promise.resolve();
  }

  disconnect(): void {
    this.#wire?.destroy();
    this.#end(null);
  }

  discard(): void {
    this.#wire?.destroy();
  }

  #end(error: Error | null): void {
    if (this.#ended) return;
    this.#ended = true;
    if (error !== null) this.closeError = error;
    this.#wake?.();
    this.#closed.resolve(this.closeError);
  }
}
