/**
 * The IDs of held QoS 2 messages. A crash can repeat a release, so the ID is chosen at PUBLISH and stored
 * with the message. `$MQTT_msgs` then recognises the repeat by it, and so does the stream behind a spool.
 */
import {
  type Engine,
  type GivenId,
  type Latin1,
  type Message,
  type Millis,
  newToken,
  subjectOf,
} from "../../core/index.ts";

/** As in a spool, a jump of the date may be the resume of a snapshot whose IDs have been used. */
const MIN_CLOCK_JUMP: Millis = 1000;
/** The IDs of 2.0.0 have no dot. */
const ID_LINE = /^Nats-Msg-Id:(\w+)\.(\d+)\r$/m;

export class ReleaseIds {
  readonly #engine: Engine;
  #token = "";
  #seq = 0;
  /** The date minus the monotonic clock when the token was drawn. */
  #clockOffset = -Infinity;
  #current: GivenId | null = null;
  #subject: Latin1 | null = null;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** The header line with a new ID. */
  nextLine(): string {
    const { world, now } = this.#engine;
    const date = world.date(now);
    if (Math.abs(date - now - this.#clockOffset) >= MIN_CLOCK_JUMP) {
      this.#clockOffset = date - now;
      this.#token = newToken(() => world.random(), Math.abs(date));
      this.#seq = 0;
    }
    return `Nats-Msg-Id:${this.#token}.${++this.#seq}\r\n`;
  }

  /** Spools give the ID in these header lines to the live message that `publish` routes. */
  during(lines: string, isRepeat: boolean, publish: () => void): void {
    const [, token, seq] = ID_LINE.exec(lines) ?? [];
    this.#current = token === undefined ? null : { token, seq: Number(seq), isRepeat };
    this.#subject = null;
    try {
      publish();
    } finally {
      this.#current = null;
    }
  }

  /** HOT PATH. Copies on other subjects may reach the same stream, so they get IDs of their own. */
  readonly idOf = (m: Message): GivenId | null => {
    if (this.#current === null) return null;
    const subject = subjectOf(m);
    return subject === (this.#subject ??= subject) ? this.#current : null;
  };
}
