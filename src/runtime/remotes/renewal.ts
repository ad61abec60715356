/**
 * Keeps the interruption short when a login from a function expires. A link cannot change its
 * login, so it must be replaced, and messages for the leaf node are lost while it has no link.
 */
import { decoratedJwt } from "../../auth/keys/creds.ts";
import type { Millis } from "../../core/index.ts";
import { WIRE_ERRORS } from "../../core/protocol/errors.ts";
import { type Clock, date } from "../clock.ts";
import type { Outgoing } from "../platform.ts";
import { Timer } from "../timer.ts";
import type { Secrets } from "./credentials.ts";
import { type Validity, validityOf } from "./login-dates.ts";

/** A renewal starts when a quarter of the login's time is left, or else this long before its end. */
const MAX_MARGIN: Millis = 60_000;
/** Neither renewals nor immediate reconnects follow each other faster than this. */
const MIN_INTERVAL: Millis = 1000;

interface RenewalOwner {
  fetchSecrets(signal: AbortSignal): Promise<Secrets>;
  /** Opens another connection to the current hub. */
  connect(signal: AbortSignal): Promise<Outgoing | null>;
  closeLink(): void;
  failed(error: unknown): void;
}

/** A new login, and the connection that is already open for it. */
export interface Renewed {
  readonly secrets: Secrets;
  readonly outgoing: Outgoing;
}

export class Renewal {
  readonly #owner: RenewalOwner;
  readonly #clock: Clock;
  readonly #timer: Timer;
  #abort = new AbortController();
  #renewed: Renewed | null = null;
  /** The `exp` of the current login, as a date in milliseconds. */
  #expires = Infinity;
  /** Only `credentials` always expire. A hub may ignore the `exp` of a token or password. */
  #hubEndsLogins = false;
  #reconnectedAt: Millis = -Infinity;

  constructor(owner: RenewalOwner, clock: Clock) {
    this.#owner = owner;
    this.#clock = clock;
    this.#timer = new Timer(() => void this.#renew(this.#abort.signal), { clock });
  }

  /** Schedules the renewal if the login tells when it expires. */
  linkUp(secrets: Secrets): void {
    const { issued, expires } = this.#validity(secrets);
    this.#expires = expires;
    const left = expires - date();
    if (left === Infinity || left < MIN_INTERVAL) return;
    // If this machine's clock is ahead, every new login seems about to expire.
    const earliest = this.#reconnectedAt + Math.max(MIN_INTERVAL, (expires - issued) / 2 || 0);
    this.#abort = new AbortController();
    this.#timer.at(Math.max(earliest, this.#clock.now() + left - Math.min(left / 4, MAX_MARGIN)));
  }

  /** Returns true if the next attempt should follow at once. `error` is the hub's last `-ERR`. */
  linkClosed(error: string): boolean {
    this.#timer.cancel();
    this.#abort.abort();
    const hasExpired = error === WIRE_ERRORS.userExpired.text;
    this.#hubEndsLogins ||= hasExpired;
    const now = this.#clock.now();
    const isDue = hasExpired && now - this.#reconnectedAt >= MIN_INTERVAL;
    if (this.#renewed === null && !isDue) return false;
    this.#reconnectedAt = now;
    return true;
  }

  /** Hands over what a renewal has prepared for the next attempt. */
  take(): Renewed | null {
    const renewed = this.#renewed;
    this.#renewed = null;
    return renewed;
  }

  /** The old link stays up until the new login and its connection are ready. */
  async #renew(signal: AbortSignal): Promise<void> {
    try {
      const secrets = await this.#owner.fetchSecrets(signal);
      // A function with a cache may return the old login until shortly before its end.
      const isNew = this.#validity(secrets).expires > this.#expires;
      const outgoing = isNew && !signal.aborted ? await this.#owner.connect(signal) : null;
      if (signal.aborted) return outgoing?.wire.destroy();
      if (outgoing !== null) {
        this.#renewed = { secrets, outgoing };
        // The end of the old link must not cancel the new connection.
        this.#abort = new AbortController();
        return this.#owner.closeLink();
      }
    } catch (error) {
      if (signal.aborted) return;
      this.#owner.failed(error);
    }
    const left = this.#expires - date();
    if (left >= 2 * MIN_INTERVAL) this.#timer.after(left / 2);
  }

  #validity({ credentials, token, password }: Secrets): Validity {
    if (credentials !== undefined) return validityOf(decoratedJwt(credentials));
    return validityOf((this.#hubEndsLogins && (token ?? password)) || "");
  }
}
