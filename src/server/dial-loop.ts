/**
 * The loop that keeps dialling one outgoing link: a route, a gateway, or a simulated link. The
 * core's `Dialler` decides when and where to dial. This class adds the timer and cancellation.
 *
 * The owner opens the connection in `attempt`, and reports each step: `failed` or `connected`, then
 * `up` after the handshake, and `down` when the link ends.
 */
import { Dialler, type DialPolicy, type DialUrl, messageOf, type Millis } from "../core/index.ts";
import type { Outgoing, Runtime } from "../runtime/platform.ts";
import { Timer } from "../runtime/timer.ts";

export interface DialOwner<Url extends DialUrl> {
  /** Read before each pause, because a reload may change it. */
  policy(): DialPolicy;
  /** Starts one attempt. `signal` aborts when the loop is stopped. */
  attempt(url: Url, signal: AbortSignal): void;
  /** Asked before each attempt; false ends the loop. */
  isWanted?(): boolean;
  /** The loop has ended for good: by `end`, or because no retries are left. */
  ended?(): void;
  /** The URL for an address that the peer announced. By default `like` with that address. */
  discovered?(address: DialUrl, like: Url): Url;
}

export class DialLoop<Url extends DialUrl> {
  /** State, history and URLs. Only the loop changes the state. */
  readonly dialler: Dialler<Url>;
  readonly #runtime: Runtime;
  readonly #owner: DialOwner<Url>;
  readonly #timer: Timer;
  readonly #abort = new AbortController();

  constructor(
    runtime: Runtime,
    urls: readonly [Url, ...Url[]],
    owner: DialOwner<Url>,
    shuffle = false,
  ) {
    this.#runtime = runtime;
    this.#owner = owner;
    this.#timer = new Timer(() => this.dial(), { clock: runtime.clock });
    const host = {
      get policy(): DialPolicy {
        return owner.policy();
      },
      random: (): number => runtime.random(),
      discovered: (address: DialUrl, like: Url): Url =>
        owner.discovered?.(address, like) ?? { ...like, ...address },
    };
    this.dialler = new Dialler(host, urls, shuffle, this.#now);
  }

  /** Schedules the first attempt. */
  start(delay: Millis = 0): void {
    this.dialler.start(this.#now, delay);
    this.#schedule();
  }

  /** Makes the next attempt now if it is due. */
  dial(): void {
    if (this.#owner.isWanted?.() === false) {
      this.end();
      return;
    }
    const url = this.dialler.dial(this.#now);
    this.#schedule();
    if (url !== null) this.#owner.attempt(url, this.#abort.signal);
  }

  /**
   * Waits for the connection of the current attempt and reports the result to the loop. Resolves
   * with null if there is nothing to use. `opening` resolves with null to end the loop.
   */
  async connect(
    opening: Promise<Outgoing | null>,
    logFailure: (error: string) => void,
  ): Promise<Outgoing | null> {
    const { signal } = this.#abort;
    let outgoing: Outgoing | null;
    try {
      outgoing = await opening;
    } catch (error) {
      if (signal.aborted) return null;
      this.failed(messageOf(error));
      logFailure(this.dialler.lastError);
      return null;
    }
    if (signal.aborted) {
      outgoing?.wire.destroy();
      return null;
    }
    if (outgoing === null) this.end();
    else this.connected();
    return outgoing;
  }

  /** Whether to log the last failure as an error: true for the first and for every n-th. */
  shouldReport(every: number): boolean {
    const { refusals } = this.dialler;
    return refusals === 1 || refusals % every === 0;
  }

  /** The connection could not be opened. */
  failed(error: string): void {
    this.dialler.failed(this.#now, error);
    this.#retry();
  }

  connected(): void {
    this.dialler.connected(this.#now);
  }

  /** The handshake is complete. */
  up(): void {
    this.dialler.up(this.#now);
  }

  /** The link ended, in or after its handshake. `delay` lengthens the next pause. */
  down(error: string, delay: Millis = 0): void {
    const { state } = this.dialler;
    if (state === "stopped" || state === "disabled") return;
    this.dialler.down(this.#now, error, delay);
    this.#retry();
  }

  /** Skips the next pause. The owner closes the current link, if there is one. */
  redial(): void {
    this.dialler.redial(this.#now);
    this.#schedule();
  }

  /** Ends the loop for good. */
  end(): void {
    if (this.dialler.state === "stopped") return;
    this.dialler.end(this.#now);
    this.#abort.abort();
    this.#timer.cancel();
    this.#owner.ended?.();
  }

  get #now(): Millis {
    return this.#runtime.clock.now();
  }

  #retry(): void {
    this.#schedule();
    if (this.dialler.state === "stopped") this.#owner.ended?.();
  }

  #schedule(): void {
    this.#timer.at(this.dialler.nextDeadline());
  }
}
