/**
 * Delays the PONG to an in-process client until leaf links have processed its new subscriptions.
 * Such a client may be connected to several servers in the process, and is faster than any socket.
 * After `flush()` on one server, its request through another could otherwise overtake the interest.
 * The PONG is sent once every leaf link has answered a PING, or after a timeout of one second.
 */
import type { Millis } from "../../contract/contract.ts";
import type { OutputHost } from "../host.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import type { Timer } from "../../contract/timer-queue.ts";

/**
 * The timeout runs in steps, and a pause of the process uses up only one. A single timer would fire
 * right after the pause, before another server of the process has read the subscriptions.
 */
const STEPS = 4;
const STEP_TIME: Millis = 250;

interface Held {
  readonly client: Link;
  readonly send: () => void;
  /** The leaf links that have yet to answer, each with its number of PINGs before the announcement. */
  readonly leaves: Map<Link, number>;
  stepsLeft: number;
  stepEnd: Millis;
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
    const leaves = new Map<Link, number>();
    if (client.hasNewInterest) {
      client.hasNewInterest = false;
      for (const link of engine.links.values()) {
        const output = link.paced;
        if (output === null || !link.isRegistered) continue;
        leaves.set(link, output.window.answered + output.window.unanswered);
        output.pingWanted = true;
        if (!link.dirty) engine.output.markDirty(link);
      }
    }
    // PONGs keep their order.
    if (leaves.size === 0 && !this.#held.some((one) => one.client === client)) return false;
    const stepEnd = engine.now + STEP_TIME;
    this.#held.push({ client, send, leaves, stepsLeft: STEPS, stepEnd });
    if (this.#timer.at === 0) this.#timer.set(stepEnd);
    return true;
  }

  /** A leaf link has now answered `count` PINGs. */
  answered(leaf: Link, count: number): void {
    if (this.#held.length === 0) return;
    for (const { leaves } of this.#held) if (count > (leaves.get(leaf) ?? 0)) leaves.delete(leaf);
    this.#release();
  }

  #release(): void {
    const { now } = this.#engine;
    const waiting = new Set<Link>();
    let next = Infinity;
    this.#held = this.#held.filter((held) => {
      const { client, leaves } = held;
      if (!isOpen(client)) return false;
      if (held.stepEnd <= now) {
        held.stepsLeft--;
        held.stepEnd = now + STEP_TIME;
      }
      const isDue = held.stepsLeft <= 0 || [...leaves.keys()].every((leaf) => !isOpen(leaf));
      if (isDue && !waiting.has(client)) {
        held.send();
        return false;
      }
      waiting.add(client);
      next = Math.min(next, held.stepEnd);
      return true;
    });
    this.#timer.set(this.#held.length === 0 ? 0 : next);
  }
}
