/** Warns when a peer negotiates an insecure cipher suite. The default allows them for old devices. */
import type { Millis } from "../../contract/contract.ts";

/** RSA key exchange has no forward secrecy, and CBC with SHA-2 is open to timing attacks. */
const INSECURE = /^TLS_RSA_|_RC4_|_3DES_|_CBC_SHA(?:256|384)$/;
const LOG_INTERVAL: Millis = 3_600_000;

export class CipherWarnings {
  /** One entry per suite, so the TLS library limits the size. */
  readonly #loggedAt = new Map<string, Millis>();

  /** The warning for an IANA name. Null if the suite is secure, or was logged in the last hour. */
  warningFor(suite: string, now: Millis): string | null {
    if (!INSECURE.test(suite)) return null;
    if (now - (this.#loggedAt.get(suite) ?? -Infinity) < LOG_INTERVAL) return null;
    this.#loggedAt.set(suite, now);
    return `Peer uses the insecure cipher suite ${suite}. To refuse it, list only secure suites in cipher_suites`;
  }
}
