/**
 * Makes a refused connection of the official client end with its cause, and records each server's failure.
 *
 * The library reports only authentication errors at once. For any other refusal, such as a leaf node
 * port or a connection limit, it may report a timeout or the socket's error. Of several servers it
 * reports only the last, and of a failed reconnect nothing.
 */
import {
  type NatsConnection,
  type NatsConnectionImpl,
  ProtocolHandler,
} from "@nats-io/transport-node";

type Failures = Map<string, unknown>;
type Listener = (server: string, error: unknown) => void;

/** After this many failed addresses, a first connection tries no more announced ones. */
const MAX_ADDRESSES = 256;

/** By the client's handler, and by each error that it has thrown. */
const failures = new WeakMap<object, Failures>();
const listeners = new WeakMap<ProtocolHandler, Listener>();
let isInstalled = false;

/** The error at each `host:port` that was tried before a connection failed with this error. */
export const failuresBefore = (error: unknown): ReadonlyMap<string, unknown> =>
  (error instanceof Error && failures.get(error)) || new Map();

export function onFailedReconnect(nc: NatsConnection, listener: Listener): void {
  listeners.set((nc as NatsConnectionImpl).protocol, listener);
}

function recordFailures(): void {
  // oxlint-disable-next-line typescript/unbound-method -- It is called with `this` below.
  const { _doDial: dial } = ProtocolHandler.prototype;
  ProtocolHandler.prototype._doDial = function (this: ProtocolHandler, server): Promise<void> {
    return dial.call(this, server).catch((error: unknown) => {
      const all: Failures = failures.get(this) ?? new Map();
      failures.set(this, all.set(server.listen, error));
      if (error instanceof Error) failures.set(error, all);
      listeners.get(this)?.(server.listen, error);
      if (!this.connectedOnce) dropFailedMembers(this, all);
      throw error;
    });
  };
}

/**
 * A first connection ends when the library's pool of servers is empty. The library removes the server
 * that has just failed, but the next member's INFO adds it again, so a cluster that refuses the client
 * would be dialled for ever, without a pause.
 */
function dropFailedMembers({ servers }: ProtocolHandler, failed: Failures): void {
  const announced = servers
    .getServers()
    .filter((one) => one.gossiped && one !== servers.getCurrentServer());
  for (const one of announced)
    if (failed.has(one.listen) || failed.size >= MAX_ADDRESSES) servers.removeServer(one);
}

/**
 * A WebSocket that cannot connect also closes, and the library would report "connection closed"
 * before the transport's own error, such as a TLS alert or an HTTP status, has reached it.
 */
function preferTransportErrors(): void {
  // `prepare` is private in the types. It creates the transport and `connectError` of one attempt.
  const handler = ProtocolHandler.prototype as unknown as {
    prepare: (this: ProtocolHandler) => unknown;
  };
  const { prepare } = handler;
  handler.prepare = function (): unknown {
    const pong = prepare.call(this);
    const { transport, connectError: fail } = this;
    const connect = transport.connect.bind(transport);
    let connecting = Promise.resolve();
    transport.connect = (server, options) => (connecting = connect(server, options));
    this.connectError = (error) => void connecting.then(() => fail?.(error), fail);
    return pong;
  };
}

/** Patches the client library for the whole thread, so do not call it in a user's own thread. */
export function reportRefusals(): void {
  if (isInstalled) return;
  isInstalled = true;
  recordFailures();
  preferTransportErrors();
  // oxlint-disable-next-line typescript/unbound-method -- It is called with `this` below.
  const { processError } = ProtocolHandler.prototype;
  ProtocolHandler.prototype.processError = function (this: ProtocolHandler, text): void {
    processError.call(this, text);
    // `connectError` is set only while an attempt waits for its first PONG.
    if (this.lastError !== undefined) this.connectError?.(this.lastError);
  };
}
