/**
 * Delays the PONG to an in-process client until leaf links have processed its new subscriptions.
 * Such a client may be connected to several servers in the process, and is faster than any socket.
 * After `flush()` on one server, its request through another could otherwise overtake the interest.
 * The PONG is sent once every leaf link has answered a PING, or after `MAX_HOLD_TIME`.
 */
import type { Millis } from "../../contract/contract.ts";
import type { OutputHost } from "../host.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import type { Timer } from "../../contract/timer-queue.ts";

const MAX_HOLD_TIME: Millis = 1000;
/** The tolerance for floating-point error when times are compared. */
const ROUNDING: Millis = 0.01;

interface Held {
  readonly client: Link;
  readonly since: Millis;
  readonly send: () => void;
  /** The leaf links that have yet to answer a PING sent after the announcement. */
  readonly leaves: Set<Link>;
}

export class HeldPongs {
  readonly #timer: Timer;
  readonly #engine: OutputHost;
  #held: Held[] = [];

  constructor(engine: OutputHost) {
    this.#engine = engine;
    this.#timer = engine.scheduler.timers.create("held PONG", () => this.#release());
  }

  /** Returns whether the client's PONG is delayed. If so, `send` is called later. */
  hold(client: Link, send: () => void): boolean {
    const engine = this.#engine;
    const leaves = new Set<Link>();
    if (client.hasNewInterest) {
      client.hasNewInterest = false;
      for (const link of engine.links.values())
        if (link.paced !== null && link.isRegistered) leaves.add(link);
    }
    // PONGs keep their order.
    if (leaves.size === 0 && !this.#held.some((one) => one.client === client)) return false;
    for (const link of leaves) {
      const output = link.paced;
      if (output !== null) output.pingWanted = true;
      if (!link.dirty) engine.output.markDirty(link);
    }
    this.#held.push({ client, since: engine.now, send, leaves });
    this.#timer.set((this.#held[0] as Held).since + MAX_HOLD_TIME);
    return true;
  }

  /** A leaf link answered a PING that was sent at `sent`. */
  answered(leaf: Link, sent: Millis): void {
    if (this.#held.length === 0) return;
    for (const { since, leaves } of this.#held) if (sent >= since - ROUNDING) leaves.delete(leaf);
    this.#release();
  }

  #release(): void {
    const engine = this.#engine;
    const waiting = new Set<Link>();
    this.#held = this.#held.filter(({ client, since, send, leaves }) => {
      const isDue =
        engine.now - since >= MAX_HOLD_TIME || [...leaves].every((leaf) => !isOpen(leaf));
      if (!isOpen(client)) return false;
      if (isDue && !waiting.has(client)) {
        send();
        return false;
      }
      waiting.add(client);
      return true;
    });
    const [first] = this.#held;
    this.#timer.set(first === undefined ? 0 : first.since + MAX_HOLD_TIME);
  }
}
