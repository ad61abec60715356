/** Decides whether a remote's options demand TLS at one of its addresses. */
import type { LeafRemoteOptions, ServerUrl } from "../../config/index.ts";
import { asksForTls } from "../../config/tables/server-url.ts";

/** As in nats-server, one wss:// URL gives TLS to all of the remote's WebSocket URLs. */
export const dialsWithTls = ({ tls, urls }: LeafRemoteOptions, { scheme }: ServerUrl): boolean =>
  tls !== null ||
  asksForTls(scheme) ||
  (scheme === "ws" && urls.some((url) => url.scheme === "wss"));
