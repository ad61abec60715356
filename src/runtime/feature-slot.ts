/**
 * The life cycle of an optional feature. Its slot always exists, and loads the feature's code when
 * an option first asks for it, so other servers start no slower.
 */
import type { ClosedState, Link, Millis } from "../core/index.ts";

/** A feature that is running. */
export interface FeatureService {
  /** A leaf link has completed its handshake. */
  linkUp(link: Link): void;
  linkClosed?(link: Link, reason: ClosedState): void;
  /** The system clock was set, or the machine was suspended for the time `slept`. */
  clockSet?(slept: Millis): void;
  /** Resolves when what the feature has accepted is stored. */
  stop(): Promise<void>;
}

export abstract class FeatureSlot {
  /** Null while the feature is not enabled. */
  abstract service: FeatureService | null;
  #lastChange: Promise<unknown> = Promise.resolve();
  #stopped: Promise<void> | null = null;

  /** Rejects with a StartError. */
  abstract start(): Promise<void>;

  /** The server has applied new options, and has authenticated its clients again. */
  reloaded?(): Promise<void>;

  stop(): Promise<void> {
    return (this.#stopped ??= this.inTurn(async () => this.service?.stop()));
  }

  protected get isStopped(): boolean {
    return this.#stopped !== null;
  }

  /** Runs starts, reloads and stops one after the other. */
  protected inTurn(change: () => Promise<void> | void): Promise<void> {
    const result = this.#lastChange.then(change);
    this.#lastChange = result.catch(() => {});
    return result;
  }
}
