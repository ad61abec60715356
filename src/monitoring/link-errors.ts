/** Says in plain words why a remote's attempt failed or its link ended. */
import type { DialCause, DialFailure, Link, Millis } from "../core/index.ts";
import { knownCause, shortCause } from "./link-status.ts";

/** Why the last attempt failed or the last link ended. */
export interface LinkError {
  /**
   * Stable: `lookup`, `unreachable`, `timeout`, `closed`, `http`, `tls`, `certificate_name`,
   * `protocol`, `local`, `authentication`, `limit` or `lost`. Later versions may add codes.
   */
  readonly code: string;
  /** What `frond links` shows, such as "the hub rejected the credentials". The wording may change. */
  readonly text: string;
  /** The error as it is logged. */
  readonly detail: string;
}

const LEAF_PORT = "the hub's leaf node port (usually 7422)";
const IF_HTTP = `If it is an HTTP port, dial ${LEAF_PORT}, or use ws:// or wss:// for a WebSocket port`;

/** The text for an error that `knownCause` does not know, which follows in brackets. */
const FALLBACKS: Partial<Record<DialCause, string>> = {
  lookup: "the host name could not be looked up",
  unreachable: "host unreachable",
  http: "a web server or proxy answered instead of the hub",
  tls: "the TLS handshake failed",
  authentication: "the hub refused this server",
  limit: "the hub has reached a limit",
};

/** The likely cause and its remedy, if a port was open but no NATS server answered. Otherwise null. */
export function wrongPortAdvice(failure: DialFailure, isWebSocket: boolean): string | null {
  const { cause, error, isConnected, hasAnswered } = failure;
  if (!isConnected || hasAnswered || /certificate|ended the handshake/.test(error)) return null;
  if (error.includes("does not look like a TLS handshake"))
    return `the port does not start with TLS. ${isWebSocket ? "Use ws://" : "Remove handshake_first"}, and check that the port is the right one`;
  if (isWebSocket) {
    if (cause !== "http" && cause !== "closed") return null;
    return `the port did not accept a WebSocket (${error.replace(/^.*connection: /, "")}). Check the path and any proxy, or use nats:// or tls:// for ${LEAF_PORT}`;
  }
  if (cause === "timeout")
    return `the port is open, but sent no NATS greeting in time. ${IF_HTTP}. A hub with handshake_first needs it on the remote too`;
  if (cause === "closed")
    return `the port closed the connection without a NATS greeting. The hub behind a balancer may be down. ${IF_HTTP}`;
  if (cause !== "http" && cause !== "protocol") return null;
  return `the port answered with something other than NATS. ${IF_HTTP}`;
}

/** The remedy if the TLS handshake broke off at a server whose greeting offered no TLS. Otherwise null. */
export function missingTlsAdvice({ cause }: DialFailure, link: Link | null): string | null {
  const info = link?.tls === null ? link.leaf?.pendingInfo : null;
  if (!info || (cause !== "closed" && cause !== "timeout")) return null;
  if (info.bool("tls_required") === true || info.bool("tls_available") === true) return null;
  return `the port does not offer TLS. Check that it is ${LEAF_PORT}, and add tls to the hub's leafnodes block. For a link without encryption, use nats:// and no tls block on the remote`;
}

/** Why a remote is down now. It is "" if the link has been up or disabled since the last error. */
export function outageError(remote: {
  readonly lastError: string;
  readonly lastErrorAt: Millis | null;
  readonly changed: Millis;
}): string {
  return (remote.lastErrorAt ?? Infinity) < remote.changed ? "" : remote.lastError;
}

export function linkError({ cause, error }: DialFailure, advice: string | null): LinkError {
  const isSilent = cause === "timeout" && /^(Read Error|Client Closed)$/.test(error);
  const known = isSilent ? "the hub did not answer in time" : knownCause(error);
  const fallback = FALLBACKS[cause];
  const text = advice ?? known ?? (fallback ? `${fallback} (${error})` : shortCause(error));
  return { code: cause, text, detail: error };
}
