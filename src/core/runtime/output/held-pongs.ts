/**
 * PONGs to clients of this process that wait for leaf links. Such a client may hold connections to several servers
 * of the process, and it is faster than any socket: after `flush()` on one, its request through another would arrive
 * before the interest did. So a PONG that follows new subscriptions goes out when every leaf link has worked through
 * the announcement, which its own PONG says, or after `MAX`.
 */
import type { Millis } from "../../contract/contract.ts";
import type { OutputHost } from "../host.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import type { Timer } from "../../contract/timer-queue.ts";

const MAX: Millis = 1000;
/** Times are compared that were added to and taken from others. */
const ROUNDING: Millis = 0.01;

interface Held {
  readonly client: Link;
  readonly since: Millis;
  readonly send: () => void;
  /** Leaf links that have not answered a PING behind the announcement. */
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

  /** Whether the answer to a client's PING waits; `send` sends it later. */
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
    this.#timer.set((this.#held[0] as Held).since + MAX);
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
      const isDue = engine.now - since >= MAX || [...leaves].every((leaf) => !isOpen(leaf));
      if (!isOpen(client)) return false;
      if (isDue && !waiting.has(client)) {
        send();
        return false;
      }
      waiting.add(client);
      return true;
    });
    const [first] = this.#held;
    this.#timer.set(first === undefined ? 0 : first.since + MAX);
  }
}
