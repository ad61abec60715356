/**
 * Requests to a hub, many at a time, over one subscription. The client's own `request` makes an error for each before
 * anything has gone wrong, which is a good part of what telling a hub costs.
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

  /** Null: nobody is there, or nobody answers within this time. */
  ask(subject: string, payload: string, within: Millis): Promise<string | null> {
    if (this.#inbox === "") this.#listen();
    return new Promise((resolve) => {
      const reply = `${this.#inbox}.${++this.#last}`;
      const done = (answer: string | null): void => {
        clearTimeout(timer);
        this.#waiting.delete(reply);
        resolve(answer);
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

/** A server says with an empty message that nobody has subscribed. */
const textOf = (message: Msg): string | null =>
  message.data.length === 0 ? null : message.string();
