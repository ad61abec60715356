/** Tracks a program's pending requests. One wildcard subscription receives all their replies. */
import { Timer } from "../timer.ts";
import type { ProgramClient, PublishOptions } from "./client.ts";
import { MessageError } from "./errors.ts";
import type { Data, Message } from "./message.ts";

const TIMEOUT_MS = 1000;

export interface RequestOptions extends Omit<PublishOptions, "reply"> {
  /** Milliseconds until it rejects with `TIMEOUT`; 1,000 by default. */
  readonly timeout?: number | undefined;
}

interface Waiting {
  readonly resolve: (message: Message) => void;
  readonly reject: (error: Error) => void;
  readonly subject: string;
  readonly timer: Timer;
}

export class Requests {
  readonly #client: ProgramClient;
  readonly #waiting = new Map<string, Waiting>();
  #inbox = "";
  #last = 0;

  constructor(client: ProgramClient) {
    this.#client = client;
  }

  send(subject: string, data: Data | undefined, options: RequestOptions): Promise<Message> {
    const { timeout = TIMEOUT_MS, headers } = options;
    if (this.#inbox === "") {
      const inbox = this.#client.newInbox();
      this.#client.subscribe(`${inbox}.*`, (message) => this.#answered(message));
      this.#inbox = inbox;
    }
    const reply = `${this.#inbox}.${++this.#last}`;
    return new Promise((resolve, reject) => {
      this.#client.publish(subject, data, { reply, headers });
      const timer = new Timer(() => {
        this.#waiting.delete(reply);
        reject(new MessageError("TIMEOUT", `no answer on "${subject}" within ${timeout} ms`));
      }).after(timeout);
      this.#waiting.set(reply, { resolve, reject, subject, timer });
    });
  }

  isIdleInbox(subject: string): boolean {
    return this.#waiting.size === 0 && subject === `${this.#inbox}.*`;
  }

  close(why: MessageError): void {
    for (const { reject, timer } of this.#waiting.values()) {
      timer.cancel();
      reject(why);
    }
    this.#waiting.clear();
  }

  #answered(message: Message): void {
    const waiting = this.#waiting.get(message.subject);
    if (waiting === undefined) return;
    this.#waiting.delete(message.subject);
    waiting.timer.cancel();
    if (message.status !== 503) waiting.resolve(message);
    else {
      const text = `no responders for requests on "${waiting.subject}"`;
      waiting.reject(new MessageError("NO_RESPONDERS", text));
    }
  }
}
