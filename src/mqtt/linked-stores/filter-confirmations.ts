/**
 * Finds out when the stores behind leaf links know a new filter, so that SUBACK can wait for them.
 *
 * A peer confirms with the PONG to a later PING. If it must pass the filter on to other stores, it
 * first announces interest in `$MQTT.relaying.<its ID>.<number>`, and withdraws that when they have
 * confirmed. It does not delay the PONG, because that would close the link's send window.
 */
import type { Engine, FeaturePort, Latin1, Link, Millis } from "../../core/index.ts";

/** The longest time that a SUBACK waits for the confirmations. */
const CONFIRM_TIMEOUT: Millis = 2000;
const MAX_POLL_INTERVAL: Millis = 50;

const relayPrefixOf = (serverId: string): string => `$MQTT.relaying.${serverId}.`;

/** What one link must still confirm. */
interface Expected {
  /** The number of the PONG. */
  readonly answer: number;
  /** The relay subjects that the peer had announced by that PONG, or null before it. */
  relays: readonly string[] | null;
}

export class FilterConfirmations {
  readonly #engine: Engine;
  readonly #port: FeaturePort;
  /** For a link that has timed out, the number of its PONGs at that time. */
  readonly #timedOut = new WeakMap<Link, number>();
  /** The relay subjects that each peer announces now. */
  readonly #relays = new WeakMap<Link, Set<string>>();
  /** The links whose relay has not started yet, so that it also covers their next filter. */
  readonly #starting = new Set<Link>();
  #lastRelay = 0;

  constructor(engine: Engine, port: FeaturePort) {
    this.#engine = engine;
    this.#port = port;
  }

  /** Returns a function that tells whether the links have confirmed, or the wait has timed out. */
  watch(links: Iterable<Link>): () => boolean {
    const engine = this.#engine;
    const deadline = engine.now + CONFIRM_TIMEOUT;
    const waiting = new Map<Link, Expected>();
    for (const link of links) {
      if (link.paced === null) continue;
      // Otherwise a PONG overtakes the filter, and the peer's spool discards the copies for it.
      this.#port.sendInterest(link);
      const { answered, unanswered } = link.paced.window;
      waiting.set(link, { answer: answered + unanswered + 1, relays: null });
    }
    return () => {
      for (const [link, expected] of waiting) {
        if (this.#confirms(link, expected)) waiting.delete(link);
        else if (engine.now >= deadline && expected.relays === null)
          this.#timedOut.set(link, link.paced?.window.answered ?? 0);
      }
      return waiting.size === 0 || engine.now >= deadline;
    };
  }

  /** Tells `source`, which has announced a filter, when the `others` have confirmed it. */
  relay(source: Link, others: () => Iterable<Link>): void {
    if (this.#starting.has(source)) return;
    const engine = this.#engine;
    const subject = `${relayPrefixOf(engine.options.serverId)}${++this.#lastRelay}` as Latin1;
    if (!this.#port.announceMarker(source, subject, true)) return;
    this.#starting.add(source);
    this.#port.sendInterest(source);
    let isDone: (() => boolean) | null = null;
    let delay = 1;
    const timer = this.#port.timer(() => {
      if (isDone === null) this.#starting.delete(source);
      if (source.state !== "active") return;
      isDone ??= this.watch(others());
      if (isDone()) this.#port.announceMarker(source, subject, false);
      else timer.set(engine.now + (delay = Math.min(2 * delay, MAX_POLL_INTERVAL)));
    });
    timer.set(engine.now + delay);
  }

  /** A leaf link has announced or withdrawn interest in `subject`. */
  peerChanged(link: Link, subject: string): void {
    if (link.leaf === null || !subject.startsWith(relayPrefixOf(link.leaf.remoteId))) return;
    const relays = this.#relays.getOrInsertComputed(link, () => new Set());
    if (link.subs?.has(subject) === true) relays.add(subject);
    else relays.delete(subject);
  }

  /** Asks for a PONG if the expected one has not come and no other is on its way. */
  #confirms(link: Link, expected: Expected): boolean {
    const { paced } = link;
    if (paced === null || link.state !== "active") return true;
    if (paced.window.answered >= expected.answer) {
      const relays = this.#relays.get(link);
      expected.relays ??= [...(relays ?? [])];
      return !expected.relays.some((subject) => relays?.has(subject));
    }
    // A link that has timed out is not waited for until it answers again.
    if (paced.window.unanswered > 0) return this.#timedOut.get(link) === paced.window.answered;
    this.#port.requestPong(link);
    return false;
  }
}
