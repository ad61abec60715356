/**
 * A spool removes a message that no stream answers when the next PONG arrives. So the PONG to a leaf link
 * waits until the streams have committed the spooled messages whose answers may not return.
 * Other messages make no PONG wait, and so start no sync.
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

interface Feeder {
  /** The streams that have got such a message since the last commit began. */
  readonly streams: Set<Capturer>;
  /** Those whose refusal would not reach the link. */
  readonly mute: Set<Capturer>;
  /** The PINGs that have arrived since then. */
  pings: number;
  isCommitting: boolean;
}

const RECOVERY_CHECK = 1000;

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

  /** HOT PATH. The stream gets a message from a leaf link. An answer must precede `safe`, but not a PONG. */
  received(link: Link, stream: Capturer, m: Message, isAnswered: boolean): void {
    const isWanted = link.leaf?.custody.isWanted === true;
    if (m.headerLength === 0 || (isAnswered && !isWanted)) return;
    let feeder = this.#feeders.get(link);
    const isMute = isWanted && !isAnswered;
    if (feeder?.[isMute ? "mute" : "streams"].has(stream) === true || !mayBeSpooled(m)) return;
    if (feeder === undefined) {
      feeder = { streams: new Set(), mute: new Set(), pings: 0, isCommitting: false };
      this.#feeders.set(link, feeder);
    }
    if (isMute) feeder.mute.add(stream);
    feeder.streams.add(stream);
  }

  /** Returns false if the PONG need not wait. A link must always pass an equivalent function. */
  hold(link: Link, send: () => void): boolean {
    // A reload may have turned JetStream off. Its stop has committed all messages.
    const feeder = this.#port.isStopped ? undefined : this.#feeders.get(link);
    if (feeder === undefined || (feeder.streams.size === 0 && !feeder.isCommitting)) return false;
    feeder.pings++;
    if (!feeder.isCommitting) this.#commit(link, feeder, send);
    return true;
  }

  /** A link has one commit at a time, so its PONGs keep their order. */
  #commit(link: Link, feeder: Feeder, send: () => void): void {
    const [streams, pings] = [[...feeder.streams], feeder.pings];
    const mute = new Set(feeder.mute);
    feeder.streams.clear();
    feeder.mute.clear();
    feeder.pings = 0;
    feeder.isCommitting = true;
    let left = streams.length + 1;
    const committed = (): void => {
      if (--left > 0 || !isOpen(link)) return;
      feeder.isCommitting = false;
      for (let i = 0; i < pings; i++) send();
      this.#port.requestFlush();
      if (feeder.pings > 0) this.#commit(link, feeder, send);
    };
    this.#scheduler.afterReceived(() => {
      for (const stream of streams)
        stream.whenCommitted((hasFailed) =>
          hasFailed && mute.has(stream) ? this.#closeAtRecovery(link, stream) : committed(),
        );
      committed();
    });
  }

  /** Nothing more is safe on this link. Its spool sends all that is unconfirmed over the next one. */
  #closeAtRecovery(link: Link, stream: Capturer): void {
    const check = (): void =>
      stream.whenCommitted((hasFailed) => {
        if (!isOpen(link)) return;
        if (hasFailed) timer.set(RECOVERY_CHECK);
        else this.#engine.close(link, "Stale Connection", false);
      });
    const timer = this.#scheduler.timer(check);
    timer.set(RECOVERY_CHECK);
  }
}
