/**
 * A spool's requests to the server at the other end of its link. A leaf link carries no "no
 * responders", so a request ends with a timeout. The timeout starts at the PONG that follows the
 * request, which makes it independent of the link's speed.
 */
import {
  type Assurance,
  json,
  type LazyMap,
  type Millis,
  NO_ENTRIES,
  withEntry,
} from "../../core/index.ts";
import type { Budget } from "./budget.ts";
import type { Connection } from "./connection.ts";

/** What a request or an answer costs beside its subject and body: its packet, and an inbox. */
const PACKET_BYTES = 200;

export const API_ERROR = json.struct("ApiError", {
  code: json.int,
  err_code: json.int,
  description: json.string,
});

interface Timeout {
  readonly isPonged: () => boolean;
  readonly wait: Millis;
  readonly expired: () => void;
  deadline: Millis;
}

/** Late answers, and those of further cluster members, are accepted for this many requests. */
const MAX_LISTENERS = 256;

export class Requests {
  readonly #link: Connection;
  readonly #budget: Budget;
  readonly #timeouts = new Set<Timeout>();
  #listeners: LazyMap<number, (text: string) => void> = NO_ENTRIES;
  #lastId = 0;

  constructor(link: Connection, budget: Budget) {
    this.#link = link;
    this.#budget = budget;
  }

  /** `answered` gets each answer of the given type. */
  send<T>(
    subject: string,
    body: object | null,
    type: json.JsonType<T>,
    answered: (answer: T) => void,
  ): void {
    this.#listeners = withEntry(this.#listeners, ++this.#lastId, (text) => {
      const parsed = json.readStruct(text, type);
      if (parsed.ok) answered(parsed.value);
    });
    this.#listeners.delete(this.#lastId - MAX_LISTENERS);
    const text = body === null ? "" : JSON.stringify(body);
    this.#budget.spend(PACKET_BYTES + subject.length + text.length);
    this.#link.request(subject, text, this.#lastId);
  }

  answer(id: number, text: string): void {
    this.#budget.spend(PACKET_BYTES + text.length);
    this.#listeners.get(id)?.(text);
  }

  /** Starts a timeout for what was sent so far. Returns the function that cancels it. */
  timeout(wait: Millis, expired: () => void, after: Assurance = "read"): () => void {
    const timeout = { isPonged: this.#link.mark(after), wait, expired, deadline: Infinity };
    this.#timeouts.add(timeout);
    return () => this.#timeouts.delete(timeout);
  }

  /** Ends the timeouts that are due. */
  expire(now: Millis): void {
    if (this.#timeouts.size === 0) return;
    for (const timeout of this.#timeouts) {
      if (now < timeout.deadline) continue;
      this.#timeouts.delete(timeout);
      timeout.expired();
    }
  }

  /** Starts the timeouts whose PONG has come. Returns the next deadline. */
  schedule(now: Millis): Millis {
    let next = Infinity;
    if (this.#timeouts.size === 0) return next;
    for (const timeout of this.#timeouts) {
      if (timeout.deadline === Infinity && timeout.isPonged())
        timeout.deadline = now + timeout.wait;
      next = Math.min(next, timeout.deadline);
    }
    return next;
  }
}
