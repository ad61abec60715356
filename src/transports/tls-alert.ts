/**
 * Recognises a peer's TLS alert in a socket's error. In TLS 1.3, a server refuses a client
 * certificate after the client's handshake has ended, so any later read can get the alert.
 */
import type { DialCause } from "../core/index.ts";

/** Go's names for the alerts that OpenSSL names differently. */
const GO_NAMES: Readonly<Record<string, string>> = {
  CERTIFICATE_EXPIRED: "expired certificate",
  CERTIFICATE_REVOKED: "revoked certificate",
  CERTIFICATE_UNKNOWN: "unknown certificate",
  UNKNOWN_CA: "unknown certificate authority",
};

export interface TlsAlert {
  /** As nats-server logs it. */
  readonly error: string;
  readonly cause: DialCause;
}

export function tlsAlert(error: Error | null): TlsAlert | null {
  const code = error !== null && "code" in error ? String(error.code) : "";
  // The error of a write, or one that a library has passed on, names the alert only in its message.
  const words = /SSL routines:[^:]*:\S+ alert ([a-z ]+)/.exec(error?.message ?? "")?.[1];
  const alert =
    /^ERR_SSL_.*_ALERT_(\w+)$/.exec(code)?.[1] ?? words?.toUpperCase().replaceAll(" ", "_");
  if (alert === undefined) return null;
  const name = GO_NAMES[alert] ?? alert.toLowerCase().replaceAll("_", " ");
  const cause = /CERTIFICATE|UNKNOWN_CA/.test(alert) ? "authentication" : "tls";
  return { error: `remote error: tls: ${name}`, cause };
}
