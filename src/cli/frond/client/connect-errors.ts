/**
 * Makes a connection attempt fail with the server's own `-ERR`.
 *
 * The client library does that only for authentication errors. For any other refusal, such as a
 * leaf node port or a connection limit, it waits and then reports a timeout.
 */
import { ProtocolHandler } from "@nats-io/transport-node";

let isInstalled = false;

/** Patches the client library. That is safe because the command owns the process. */
export function reportRefusals(): void {
  if (isInstalled) return;
  isInstalled = true;
  // oxlint-disable-next-line typescript/unbound-method -- It is called with `this` below.
  const { processError } = ProtocolHandler.prototype;
  ProtocolHandler.prototype.processError = function (this: ProtocolHandler, text): void {
    processError.call(this, text);
    // `connectError` is set only while an attempt waits for its first PONG.
    if (this.lastError !== undefined) this.connectError?.(this.lastError);
  };
}
