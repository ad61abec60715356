/**
 * Delays `safe` until the streams have committed and answered a leaf link's spooled messages. A link that
 * has not asked for the word gets its PONG late instead, and only for messages whose answers may not return.
 * Other messages delay nothing, and so start no sync.
 */
import {
  type Engine,
  type FeaturePort,
  isOpen,
  type Link,
  mayBeSpooled,
  type Message,
} from "../../core/index.ts";
import type { Capturer } from "../../jetstream/index.ts";
import type { HandlerScheduler } from "./scheduler.ts";

/** The stream's refusals reach the link, so none of them has to stop the word. */
const ANSWERS = Infinity;
const RECOVERY_CHECK = 1000;

interface Feeder {
  /** The streams that have got such a message since the last commit began, with the `failures` that are harmless. */
  streams: Map<Capturer, number>;
  /** The PINGs that have arrived since then. */
  pings: number;
  isCommitting: boolean;
}

export class StreamPongs {
  readonly #engine: Engine;
  readonly #port: FeaturePort;
  readonly #scheduler: HandlerScheduler;
  readonly #feeders = new WeakMap<Link, Feeder>();

  constructor(engine: Engine, port: FeaturePort, scheduler: HandlerScheduler) {
    this.#engine = engine;
    this.#port = port;
    this.#scheduler = scheduler;
  }

  /** HOT PATH. The stream gets a message from a leaf link. */
  received(link: Link, stream: Capturer, m: Message, isAnswered: boolean): void {
    const isWanted = link.leaf?.custody.isWanted === true;
    if (isAnswered && !isWanted) return;
    let feeder = this.#feeders.get(link);
    const known = feeder?.streams.get(stream);
    const harmless = isWanted && !isAnswered ? stream.failures : ANSWERS;
    if ((known !== undefined && known <= harmless) || !mayBeSpooled(m)) return;
    if (feeder === undefined) {
      feeder = { streams: new Map(), pings: 0, isCommitting: false };
      this.#feeders.set(link, feeder);
    }
    feeder.streams.set(stream, harmless);
  }

  /** Returns false if the PING need not wait. A link must always pass an equivalent function. */
  hold(link: Link, send: () => void): boolean {
    const feeder = this.#feeders.get(link);
    if (feeder === undefined) return false;
    // A reload may have turned JetStream off, and with it the timer of `#fail`.
    if (link.leaf?.custody.state === "failed" && this.#port.isStopped)
      this.#engine.close(link, "Stale Connection", false);
    if (feeder.streams.size === 0 && !feeder.isCommitting) return false;
    feeder.pings++;
    if (!feeder.isCommitting) this.#commit(link, feeder, send);
    return true;
  }

  /** A link has one commit at a time, so its PINGs are answered in order. */
  #commit(link: Link, feeder: Feeder, send: () => void): void {
    const { streams, pings } = feeder;
    feeder.streams = new Map();
    feeder.pings = 0;
    feeder.isCommitting = true;
    let left = streams.size + 1;
    const committed = (): void => {
      if (--left > 0 || !isOpen(link)) return;
      feeder.isCommitting = false;
      for (let i = 0; i < pings; i++) send();
      this.#port.requestFlush();
      if (feeder.pings > 0) this.#commit(link, feeder, send);
    };
    const commit = (): void => {
      for (const [stream, harmless] of streams)
        stream.whenCommitted(link, (failures) => {
          if (failures > harmless) this.#fail(link, stream);
          committed();
        });
      committed();
    };
    if (this.#port.isStopped) commit();
    else this.#scheduler.afterReceived(commit);
  }

  /** Closes the link when the stream works again. Its spool then sends all that is unconfirmed. */
  #fail(link: Link, stream: Capturer): void {
    if (link.leaf?.custody.state !== "asked") return;
    link.leaf.custody.enter("fail");
    const text = "A stream has failed to store spooled messages, and cannot answer them";
    this.#engine.log("warn", link, `${text}. They are sent again on a new link when it recovers`);
    const check = (): void =>
      stream.whenCommitted(link, (failures) => {
        if (failures < Infinity) this.#engine.close(link, "Stale Connection", false);
        else if (isOpen(link)) timer.set(RECOVERY_CHECK);
      });
    const timer = this.#scheduler.timer(check);
    timer.set(RECOVERY_CHECK);
  }
}
