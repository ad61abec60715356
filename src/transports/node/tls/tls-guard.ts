/**
 * Input of a TLS socket that brings no data shows in no read: no turn ends the work on it, and no bound counts what Node keeps of
 * it or answers. So, as in Go, the connection ends with an error of TLS, a second handshake, or a flood of keys or tickets.
 */
import type { TLSSocket } from "node:tls";
import { DEFAULT_ADVANCED_LIMITS } from "../../../core/contract/limits.ts";
import { performanceNow } from "../../timers.ts";
import { memberOf } from "../tcp/tcp-handle.ts";

/** The peer sent more than one handshake, or too many records without data. */
class TlsRecordsError extends Error {
  readonly bound = "tls_records";
}

/**
 * For a socket whose handshake is done. `recordsMost` is of a second; a key update that is answered counts twice.
 * `_handle` and `_tlsError` are not in node's types.
 */
export function guardTls(
  socket: TLSSocket,
  recordsMost = DEFAULT_ADVANCED_LIMITS.tlsRecords,
): void {
  const handle: unknown = Reflect.get(socket, "_handle");
  const end = (error: Error): void => {
    if (!socket.destroyed) socket.destroy(error);
  };
  // Behind an error, and behind the peer's last record, Node reads on and keeps it all.
  socket.on("_tlsError", end).on("error", end);
  const push = socket.push.bind(socket);
  socket.push = (chunk: unknown, encoding): boolean => {
    const stop = chunk === null && !socket.destroyed ? memberOf(handle, "readStop") : null;
    if (typeof stop === "function") stop.call(handle);
    return push(chunk, encoding);
  };
  if (socket.getProtocol() !== "TLSv1.3") {
    // `disableRenegotiation` does nothing for who dials.
    const refuse = (): void => end(new TlsRecordsError("tls: no renegotiation"));
    if (typeof handle === "object" && handle !== null)
      Reflect.set(handle, "onhandshakestart", refuse);
    return;
  }
  let [since, records] = [0, 0];
  const count = (): void => {
    const now = performanceNow();
    if (now - since > 1000) [since, records] = [now, 0];
    if (++records > recordsMost) end(new TlsRecordsError("tls: too many non-advancing records"));
  };
  socket.on("keylog", count).on("session", count);
}
