/** Follows one link's copy of a message, until it is known whether the subscriber has read it. */
import type { Millis } from "../contract/contract.ts";
import { KIND_INTERNAL } from "../model/link/kinds.ts";
import {
  type HandlerOutcome,
  isOpen,
  type Link,
  readerOf,
  type Subscription,
} from "../model/link/link.ts";
import type { FeaturePort } from "./port.ts";

/** A client that drains has this long for its PINGs. */
const DRAIN_TIME: Millis = 2000;

/**
 * - `sent`: the link has not confirmed the message yet.
 * - `running`: a handler in this process has the message, and its promise is pending.
 * - `crossed`: the message has crossed the client's UNSUB, so the client drops it unless it drains.
 * - `draining`: a PING has followed that UNSUB.
 * - `read`, `unread`: the subscriber has got the message, or never will.
 * - `unknown`: the client has either drained one subscription, or unsubscribed and flushed.
 * - `failed`: the link has closed, or the handler has thrown, before the confirmation.
 */
export type HandoverState =
  | "sent"
  | "running"
  | "crossed"
  | "draining"
  | "read"
  | "unread"
  | "unknown"
  | "failed";

/** Calls a handler in this process. `confirm` counts its message as read before it has finished. */
export type RunHandler = (handler: () => unknown, confirm: () => void) => unknown;

/** A passive link, such as the dashboard's, and a local stream get copies, but confirm nothing. */
export function isReader(sub: Subscription): boolean {
  const { link, closed } = readerOf(sub);
  return !closed && !link.isPassive && link.kind !== KIND_INTERNAL;
}

/** Rises when a subscription gets a message. Messages to servers are counted for their link. */
const countOf = ({ link, delivered }: Subscription): number =>
  link.kind.isServer ? link.outMsgs : delivered;

const hasUnsubscribed = ({ closed, max, delivered }: Subscription): boolean =>
  closed && (max === 0 || delivered !== max);

export class Handover {
  readonly link: Link;
  subs: readonly Subscription[];
  state: HandoverState = "sent";
  readonly #port: FeaturePort;
  readonly #counts: readonly number[];
  /** For a leaf link, the position that its PONG must confirm. */
  #position = Infinity;
  /** A client that drains its connection sends a PING for each subscription, and one more. */
  readonly #drain = { subs: 0, pings: 0, until: Infinity };
  readonly #pinged = (): void => {
    if ((this.link.subs?.size ?? 0) < this.#drain.subs) this.#drain.pings++;
  };

  /** Create it before the message is published, and call `published` afterwards. */
  constructor(port: FeaturePort, link: Link, subs: readonly Subscription[]) {
    this.#port = port;
    this.link = link;
    this.subs = subs;
    this.#counts = subs.map(countOf);
    if (link.codec !== null)
      link.codec.onRead = (isRead) => this.#enter(isRead ? "read" : "unread");
    else if (!link.kind.isServer && link.handlers === null) {
      // An UNSUB that crosses the message arrives before the answer to a PING in front of it.
      port.ping(link, () => {
        if (this.subs.every(hasUnsubscribed)) this.#enter("crossed");
      });
    }
  }

  /** Returns false if the link has not got the message, as when a queue group chose another. */
  published(runHandler: RunHandler): boolean {
    const { link } = this;
    if (link.codec !== null) link.codec.onRead = null;
    this.subs = this.subs.filter((sub, i) => countOf(sub) !== this.#counts[i]);
    if (this.subs.length === 0) return false;
    if (link.paced !== null) {
      this.#position = link.paced.position(link, false);
      this.#port.confirmMessages(link, true);
    } else if (link.handlers !== null) this.#watchHandlers(runHandler);
    else if (link.codec === null) {
      this.#drain.subs = link.subs?.size ?? 0;
      (link.deadlines.pingWatchers ??= new Set()).add(this.#pinged);
      this.#port.ping(link, () => this.#enter("read"));
    }
    return true;
  }

  /** Updates `state`. Call it before each flush, and every few seconds. */
  check(now: Millis): void {
    const { link, state } = this;
    if (state === "crossed" || state === "draining") this.state = this.#drainState(now);
    else if (state !== "sent" && state !== "running") return;
    else if ((link.paced?.confirmed(false) ?? 0) >= this.#position) this.state = "read";
    else if (!isOpen(link)) this.state = "failed";
    else if (link.paced?.shaper === null) this.#port.requestPong(link);
  }

  /** Call it when the state is no longer needed. */
  end(): void {
    this.link.deadlines.pingWatchers?.delete(this.#pinged);
  }

  #drainState(now: Millis): HandoverState {
    const drain = this.#drain;
    drain.until = Math.min(drain.until, now + DRAIN_TIME);
    if (!isOpen(this.link)) return drain.pings > drain.subs ? "read" : "failed";
    if (drain.pings === 0) return now < drain.until ? "crossed" : "unread";
    return now < drain.until ? "draining" : "unknown";
  }

  /** Each handler of the program must finish, because a logger must not confirm for a worker. */
  #watchHandlers(runHandler: RunHandler): void {
    const outcomes = new Map<string, HandlerOutcome>();
    for (const { sid, delivered: count } of this.subs) {
      const done = (outcome: HandlerOutcome): void => {
        if (outcomes.has(sid) || outcomes.set(sid, outcome).size < this.subs.length) return;
        const all = new Set(outcomes.values());
        this.state = (["failed", "read"] as const).find((one) => all.has(one)) ?? "unread";
        this.#port.requestFlush();
      };
      this.link.handlers?.watch(sid, {
        count,
        done,
        run: (handler) => runHandler(handler, () => done("read")),
      });
    }
    this.#port.ping(this.link, () => this.#enter("running"));
  }

  #enter(state: HandoverState): void {
    if (this.state === "sent") this.state = state;
    this.#port.requestFlush();
  }
}
