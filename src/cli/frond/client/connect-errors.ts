/**
 * Makes a connection attempt fail with the server's own `-ERR`, and records each server's failure.
 *
 * The client library reports only authentication errors. For any other refusal, such as a leaf node
 * port or a connection limit, it waits and then reports a timeout. Of several servers it reports only
 * the last, and of a failed reconnect nothing.
 */
import {
  type NatsConnection,
  type NatsConnectionImpl,
  ProtocolHandler,
} from "@nats-io/transport-node";

type Failures = Map<string, unknown>;
type Listener = (server: string, error: unknown) => void;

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
      throw error;
    });
  };
}

/** Patches the client library. That is safe because the command owns the process. */
export function reportRefusals(): void {
  if (isInstalled) return;
  isInstalled = true;
  recordFailures();
  // oxlint-disable-next-line typescript/unbound-method -- It is called with `this` below.
  const { processError } = ProtocolHandler.prototype;
  ProtocolHandler.prototype.processError = function (this: ProtocolHandler, text): void {
    processError.call(this, text);
    // `connectError` is set only while an attempt waits for its first PONG.
    if (this.lastError !== undefined) this.connectError?.(this.lastError);
  };
}
