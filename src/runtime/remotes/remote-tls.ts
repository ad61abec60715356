/** Decides whether a remote's options demand TLS at one of its addresses. */
import type { LeafRemoteOptions, ServerUrl } from "../../config/index.ts";
import { asksForTls } from "../../config/tables/server-url.ts";

/** One URL that names TLS gives it to all of the remote's WebSocket URLs, as wss:// does in nats-server. */
export const dialsWithTls = ({ tls, urls }: LeafRemoteOptions, { scheme }: ServerUrl): boolean =>
  tls !== null ||
  asksForTls(scheme) ||
  (scheme === "ws" && urls.some((url) => asksForTls(url.scheme)));
