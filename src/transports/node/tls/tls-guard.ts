/**
 * Protects a TLS socket from records that carry no data. They never show up as reads, so no other
 * limit covers their CPU time and memory. As in Go, the connection closes on a TLS error, a
 * renegotiation, or a flood of key updates or session tickets.
 */
import type { TLSSocket } from "node:tls";
import { DEFAULT_ADVANCED_LIMITS } from "../../../core/contract/limits.ts";
import { performanceNow } from "../../timers.ts";
import { handleOf, memberOf } from "../handle.ts";

/** The peer sent more than one handshake, or too many records without data. */
class TlsRecordsError extends Error {
  readonly limit = "tls_records";
}

/**
 * Guards a socket whose handshake is complete. `maxRecords` is per second, and an answered key
 * update counts twice. `_handle` and `_tlsError` are internal to Node.
 */
export function guardTls(socket: TLSSocket, maxRecords = DEFAULT_ADVANCED_LIMITS.tlsRecords): void {
  const handle = handleOf(socket);
  const end = (error: Error): void => {
    if (!socket.destroyed) socket.destroy(error);
  };
  // After an error or the peer's closing record, Node would keep reading and buffer everything.
  socket.on("_tlsError", end).on("error", end);
  const push = socket.push.bind(socket);
  socket.push = (chunk: unknown, encoding): boolean => {
    const stop = chunk === null && !socket.destroyed ? memberOf(handle, "readStop") : null;
    if (typeof stop === "function" && typeof handle === "object" && handle !== null) {
      stop.call(handle);
      // A socket that reads into a given buffer would start again at the next `resume`.
      Reflect.set(handle, "readStart", () => 0);
    }
    return push(chunk, encoding);
  };
  if (socket.getProtocol() !== "TLSv1.3") {
    // `disableRenegotiation` has no effect on the client side.
    const refuse = (): void => end(new TlsRecordsError("tls: no renegotiation"));
    if (typeof handle === "object" && handle !== null)
      Reflect.set(handle, "onhandshakestart", refuse);
    return;
  }
  let [since, records] = [0, 0];
  const count = (): void => {
    const now = performanceNow();
    if (now - since > 1000) [since, records] = [now, 0];
    if (++records > maxRecords) end(new TlsRecordsError("tls: too many non-advancing records"));
  };
  socket.on("keylog", count).on("session", count);
}
