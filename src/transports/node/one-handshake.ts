/**
 * What OpenSSL does for a peer behind its handshake shows in no read and in no write: no turn ends it, and its answers count
 * towards no bound. So, as Go does, a peer is closed that asks for another handshake, or for new keys again and again.
 */
import type { TLSSocket } from "node:tls";
import { performanceNow } from "../timers.ts";

/** In a second. Each is a line or two of the key log. */
const KEY_UPDATES_MOST = 32;

/** For a socket whose handshake is done. */
export function allowOneHandshake(socket: TLSSocket): void {
  const end = (why: string): void => {
    if (!socket.destroyed) socket.destroy(new Error(`tls: ${why}`));
  };
  if (socket.getProtocol() !== "TLSv1.3") {
    // `_handle.onhandshakestart` is not in node's types; `disableRenegotiation` does nothing for who dials.
    const handle: unknown = Reflect.get(socket, "_handle");
    if (typeof handle === "object" && handle !== null)
      Reflect.set(handle, "onhandshakestart", () => end("no renegotiation"));
    return;
  }
  let [since, updates] = [0, 0];
  socket.on("keylog", () => {
    const now = performanceNow();
    if (now - since > 1000) [since, updates] = [now, 0];
    if (++updates > KEY_UPDATES_MOST) end("too many non-advancing records");
  });
}
