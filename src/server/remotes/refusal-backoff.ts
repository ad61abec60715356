/**
 * Spaces out the attempts that a hub refuses, such as those with a wrong password. Each costs a
 * handshake, which a metered line bills. The pause doubles until a day of attempts costs about 1.5 MB.
 */
import type { Millis } from "../../core/index.ts";
import type { Clock } from "../clock.ts";
import { Timer } from "../timer.ts";

const DAY: Millis = 86_400_000;
const DAILY_BYTES = 1_500_000;
/** The TCP and IP headers of one attempt. */
const HEADER_BYTES = 1500;
const FREE_REFUSALS = 4;
const FIRST_PAUSE: Millis = 1000;
const CHECK_INTERVAL: Millis = 2000;

interface BackoffOwner {
  /** The content of the credentials file, or "". */
  readLogin(): string;
  retry(): void;
}

export class RefusalBackoff {
  readonly #owner: BackoffOwner;
  readonly #timer: Timer;
  #refusals = 0;
  #login = "";

  constructor(owner: BackoffOwner, clock: Clock) {
    this.#owner = owner;
    this.#timer = new Timer(() => this.#check(), { clock, unref: true });
  }

  /** An attempt with this TCP payload was refused. Returns the time to add to the next pause. */
  refused(bytes: number): Millis {
    const doublings = ++this.#refusals - FREE_REFUSALS;
    if (doublings <= 0) return 0;
    this.#login = this.#owner.readLogin();
    this.#timer.every(CHECK_INTERVAL);
    return Math.min(FIRST_PAUSE * 2 ** doublings, (DAY * (bytes + HEADER_BYTES)) / DAILY_BYTES);
  }

  /** The pause is over, or the remote has stopped. */
  stopWatching(): void {
    this.#timer.cancel();
  }

  /** The hub has accepted a link, or the login may have changed. Returns whether it had refused. */
  reset(): boolean {
    const wasRefused = this.#refusals > 0;
    this.#refusals = 0;
    this.stopWatching();
    return wasRefused;
  }

  #check(): void {
    if (this.#owner.readLogin() !== this.#login) this.#owner.retry();
  }
}
