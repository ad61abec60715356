/**
 * Sends many concurrent requests to a hub over one subscription. The client's own `request` creates
 * an Error for each call in advance, which would be much of the cost of publishing a token.
 */
import { createInbox, type Msg, type NatsConnection } from "@nats-io/transport-node";
import type { Millis } from "../../core/index.ts";

export const ANSWER_WITHIN: Millis = 2000;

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
   * Sends a request below `$SYS.REQ.ACCOUNT`. A cluster's size is unknown, so its answers end when
   * `isEnough` says so, or at the timeout. `isEnough` also sees the further answers until then.
   */
  ask(
    subject: string,
    payload: string,
    isEnough: (answers: readonly string[]) => boolean,
  ): Promise<readonly string[]> {
    if (this.#inbox === "") this.#listen();
    return new Promise((resolve) => {
      const reply = `${this.#inbox}.${++this.#last}`;
      let answers: readonly string[] = [];
      const done = (answer: string | null): void => {
        if (answer === null) {
          clearTimeout(timer);
          this.#waiting.delete(reply);
        } else answers = [...answers, answer];
        if (answer === null || isEnough(answers) || !this.connection.info?.cluster)
          resolve(answers);
      };
      const timer = setTimeout(done, ANSWER_WITHIN, null);
      this.#waiting.set(reply, done);
      try {
        this.connection.publish(`$SYS.REQ.ACCOUNT.${subject}`, payload, { reply });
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
