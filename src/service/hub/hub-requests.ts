/**
 * Sends many concurrent requests to a hub over one subscription. The client's own `request` creates
 * an Error for each call in advance, which would be much of the cost of publishing a token.
 */
import { createInbox, type Msg, type NatsConnection } from "@nats-io/transport-node";
import type { Millis } from "../../core/index.ts";

export class HubRequests {
  readonly connection: NatsConnection;
  readonly #waiting = new Map<string, (answer: string | null) => void>();
  #inbox = "";
  #last = 0;

  constructor(connection: NatsConnection) {
    this.connection = connection;
    void connection.closed().then(() => {
      for (const done of this.#waiting.values()) done(null);
    });
  }

  /**
   * Resolves with the first answer, or with null if there is no responder or after the timeout.
   * `later` receives the further answers until the timeout, and then null.
   */
  ask(
    subject: string,
    payload: string,
    within: Millis,
    later?: (answer: string | null) => void,
  ): Promise<string | null> {
    if (this.#inbox === "") this.#listen();
    return new Promise((resolve) => {
      const reply = `${this.#inbox}.${++this.#last}`;
      const done = (answer: string | null): void => {
        resolve(answer);
        if (answer !== null && later !== undefined) {
          this.#waiting.set(reply, (next) => (next === null ? done(null) : later(next)));
          return;
        }
        clearTimeout(timer);
        this.#waiting.delete(reply);
        later?.(null);
      };
      const timer = setTimeout(done, within, null);
      this.#waiting.set(reply, done);
      try {
        this.connection.publish(subject, payload, { reply });
      } catch {
        done(null);
      }
    });
  }

  #listen(): void {
    this.#inbox = createInbox();
    this.connection.subscribe(`${this.#inbox}.*`, {
      callback: (error, message) => {
        if (error === null) this.#waiting.get(message.subject)?.(textOf(message));
      },
    });
  }
}

const NO_RESPONDERS = 503;

const textOf = (message: Msg): string | null =>
  message.headers?.code === NO_RESPONDERS ? null : message.string();
