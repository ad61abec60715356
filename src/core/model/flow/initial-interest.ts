/**
 * Keeps a leaf link's PONGs behind its initial interest, because a Frond peer takes its first PONG
 * for the end of that interest. A spool with `no_interest: drop` would otherwise discard messages
 * that have a subscriber.
 *
 * A nats-server needs no such order, and closes a link whose PONG is late. Its PONGs never wait.
 */
import type { LeafState } from "../link/leaf-state.ts";
import type { PacedOutput } from "./paced-output.ts";

const SENT = -1;

export class InitialInterest {
  readonly #output: PacedOutput;
  /** Where the interest ends in the outbox, or Infinity while it is being written there. */
  #end = SENT;
  #isAwaited = false;
  #hasPeerInterest = false;

  constructor(output: PacedOutput) {
    this.#output = output;
  }

  /** The link is registered, and starts to announce its interest. */
  began(): void {
    this.#end = Infinity;
    this.#output.window.registered();
  }

  /** All interest is in the outbox or the lane. */
  queued(): void {
    if (this.#end === Infinity) this.#end = this.#output.lastControl;
  }

  /** The peer has sent a line of interest. */
  received(bytes: number): void {
    this.#hasPeerInterest = true;
    this.#output.window.interestArrived(bytes);
  }

  /**
   * The peer has sent a PING. `interest_first` promises the order to any peer that asks with its
   * CONNECT. A nats-server never does: its interest, at least `$LDS`, precedes its first PING.
   */
  pinged(leaf: LeafState): void {
    const isWithLogin = !leaf.solicited && !this.#hasPeerInterest;
    this.#isAwaited ||= leaf.peerKind === "frond" || isWithLogin;
  }

  /** Whether the PONGs that the link owes must wait. */
  holdsPongs(): boolean {
    if (this.#end === SENT) return false;
    const { handedOver, lane } = this.#output;
    if (handedOver < this.#end || (lane !== null && lane.bytes > 0)) return this.#isAwaited;
    this.#end = SENT;
    return false;
  }
}
