/**
 * The TLS sessions of one dialler, which spare a reconnect the certificates. A resumed handshake
 * verifies nothing, so a session is offered only to the name and address that it was verified for,
 * and only until that certificate expires or `MAX_AGE` has passed.
 */
import { X509Certificate } from "node:crypto";
import type { TlsState } from "../../../core/index.ts";

/** Enough for the members of a hub cluster. */
const MAX_SESSIONS = 16;
/** Each resumption brings a new ticket, so without this limit an expired issuer would go unnoticed. */
const MAX_AGE = 24 * 3_600_000;

interface Session {
  readonly ticket: Buffer;
  /** The result of the full handshake. */
  readonly state: TlsState;
}

export class TlsSessions {
  readonly #sessions = new Map<string, Session>();
  /** When the result of each full handshake expires. */
  readonly #expiries = new WeakMap<TlsState, number>();
  readonly #date: () => number;

  constructor(date: () => number) {
    this.#date = date;
  }

  get(peer: string): Session | undefined {
    const session = this.#sessions.get(peer);
    return session && (this.#expiries.get(session.state) ?? 0) > this.#date() ? session : undefined;
  }

  set(peer: string, session: Session): void {
    const pem = session.state.peerCertificates[0]?.pem;
    if (pem !== undefined && !this.#expiries.has(session.state)) {
      const validTo = Date.parse(new X509Certificate(pem).validTo);
      this.#expiries.set(session.state, Math.min(validTo, this.#date() + MAX_AGE));
    }
    this.forget(peer);
    this.#sessions.set(peer, session);
    const [oldest = ""] = this.#sessions.keys();
    if (this.#sessions.size > MAX_SESSIONS) this.forget(oldest);
  }

  forget(peer: string): void {
    this.#sessions.delete(peer);
  }
}
