/**
 * A spool removes a message that no stream answers when the next PONG arrives. So the PONG to a leaf link
 * waits until the streams have committed the spooled messages whose answers may not return.
 * Other messages make no PONG wait, and so start no sync.
 */
import {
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
  /** The PINGs that have arrived since then. */
  pings: number;
  isCommitting: boolean;
}

export class StreamPongs {
  readonly #port: FeaturePort;
  readonly #scheduler: HandlerScheduler;
  readonly #feeders = new WeakMap<Link, Feeder>();

  constructor(port: FeaturePort, scheduler: HandlerScheduler) {
    this.#port = port;
    this.#scheduler = scheduler;
  }

  /** HOT PATH. The stream gets a message from a leaf link, and the link may get no answer. */
  unanswered(link: Link, stream: Capturer, m: Message): void {
    if (m.headerLength === 0) return;
    const feeder = this.#feeders.get(link);
    if (feeder?.streams.has(stream) === true || !mayBeSpooled(m)) return;
    if (feeder !== undefined) feeder.streams.add(stream);
    else this.#feeders.set(link, { streams: new Set([stream]), pings: 0, isCommitting: false });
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
    feeder.streams.clear();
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
      for (const stream of streams) stream.whenCommitted(committed);
      committed();
    });
  }
}
