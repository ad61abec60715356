/** Why an outgoing link, or an attempt to open one, ended. Code acts on this, never on an error's text. */

export type DialCause =
  /** The host name did not resolve. */
  | "lookup"
  /** This machine has no route to the address. */
  | "unreachable"
  /** The connection or a step of its handshake took too long for this server or for the hub. */
  | "timeout"
  /** Nothing listens at the address, or the peer closed the connection without a reason. */
  | "closed"
  /** A balancer, a proxy or a web server answered with HTTP, and did not pass the connection on. */
  | "http"
  /** The TLS handshake failed, for example because this server does not trust the certificate. */
  | "tls"
  /** The hub's certificate is for another name. */
  | "certificate_name"
  /** The peer is no leaf node port, or one side rejects the link as a loop or a duplicate. */
  | "protocol"
  /** This server could not get its credentials or its local account. */
  | "local"
  /** The hub refused the login, the client certificate or a subject. */
  | "authentication"
  /** The hub refused the link at one of its limits. */
  | "limit"
  /** A link that worked has ended. */
  | "lost";

export function withCause<E extends Error>(error: E, dialCause: DialCause): E {
  return Object.assign(error, { dialCause });
}

/** The cause of an error, or of the error that it wraps. */
export function causeOf(error: unknown): DialCause | null {
  if (typeof error !== "object" || error === null) return null;
  const { dialCause, cause } = error as { dialCause?: DialCause; cause?: unknown };
  return dialCause ?? causeOf(cause);
}

export interface DialFailure {
  readonly cause: DialCause;
  /** The text for the log. */
  readonly error: string;
  /** The `host:port` that was dialled. */
  readonly address: string;
  /** The connection was opened. */
  readonly isConnected: boolean;
  /** A NATS server sent its INFO. */
  readonly hasAnswered: boolean;
}
