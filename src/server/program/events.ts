/** Implements `server.events()`. No event objects are created while there is no reader. */
import {
  KIND_CLIENT,
  KIND_LEAF,
  latin1ToUtf8,
  type ClosedState,
  type Latin1,
  type Link,
} from "../../core/index.ts";
import type { SpoolEvent } from "../../spool/types.ts";
import { dateNow } from "../../transports/timers.ts";

/** The client or leaf link that an event is about. */
export interface EventConnection {
  readonly kind: "client" | "leaf";
  /** The `cid` or `lid` in logs and monitoring. */
  readonly id: number;
  readonly account: string;
  /** The user name as monitoring shows it; "" if there is none. */
  readonly user: string;
  /** The name of the client, or of the server at the other end of the link. */
  readonly name: string;
  readonly address: string;
}

/** A spool, as events and `server.spools` name it. */
export interface EventSpool {
  /** The ID of the spool's remote, or null for a hub's spool. */
  readonly remoteId: number | null;
  readonly account: string;
  /** The remote's address, or the user or name of a leaf node. */
  readonly peer: string;
}

interface At {
  /** Milliseconds since the epoch. */
  readonly at: number;
}

export type ServerEvent = At &
  (
    | { readonly type: "client.connected"; readonly connection: EventConnection }
    | {
        readonly type: "client.closed";
        readonly connection: EventConnection;
        readonly reason: string;
      }
    | { readonly type: "link.up"; readonly connection: EventConnection }
    | { readonly type: "link.down"; readonly connection: EventConnection; readonly reason: string }
    | {
        /** Permissions blocked a publish, a delivery or a subscription. */
        readonly type: "denied";
        readonly connection: EventConnection;
        readonly operation: "publish" | "deliver" | "subscribe";
        readonly subject: string;
      }
    /** The connection is a slow consumer. */
    | { readonly type: "slow"; readonly connection: EventConnection }
    | (SpoolEvent & { readonly spool: EventSpool })
    | { readonly type: "reloaded" }
    /** `count` events were dropped here, because you read them too slowly. */
    | { readonly type: "missed"; readonly count: number }
  );

/** An event without its time. */
type EventBody = ServerEvent extends infer E ? (E extends At ? Omit<E, "at"> : never) : never;

/** The limit on queued events for one reader. */
const MAX_WAITING = 4096;

export class Events {
  readonly #readers = new Set<EventIterator>();

  /** Yields all events from now until the server stops. */
  read(): AsyncIterableIterator<ServerEvent> {
    const reader = new EventIterator(() => this.#readers.delete(reader));
    this.#readers.add(reader);
    return reader;
  }

  connected(link: Link): void {
    if (this.#readers.size === 0) return;
    this.#emit({ type: link.kind === KIND_LEAF ? "link.up" : "client.connected", ...of(link) });
  }

  closed(link: Link, reason: ClosedState): void {
    if (this.#readers.size === 0) return;
    if (link.kind === KIND_CLIENT && link.user !== null) {
      this.#emit({ type: "client.closed", ...of(link), reason });
    } else if (link.kind === KIND_LEAF && link.isRegistered) {
      this.#emit({ type: "link.down", ...of(link), reason });
    }
  }

  denied(link: Link, operation: "publish" | "deliver" | "subscribe", subject: Latin1): void {
    if (this.#readers.size === 0) return;
    this.#emit({ type: "denied", ...of(link), operation, subject: latin1ToUtf8(subject) });
  }

  slow(link: Link): void {
    if (this.#readers.size > 0) this.#emit({ type: "slow", ...of(link) });
  }

  spool(event: SpoolEvent, spool: EventSpool): void {
    if (this.#readers.size > 0) this.#emit({ ...event, spool });
  }

  reloaded(): void {
    if (this.#readers.size > 0) this.#emit({ type: "reloaded" });
  }

  end(): void {
    for (const reader of this.#readers) reader.end();
    this.#readers.clear();
  }

  #emit(body: EventBody): void {
    const event = { ...body, at: dateNow() };
    for (const reader of this.#readers) reader.push(event);
  }
}

function of(link: Link): { readonly connection: EventConnection } {
  return {
    connection: {
      kind: link.kind === KIND_LEAF ? "leaf" : "client",
      id: link.id,
      account: link.account.name,
      user: link.user?.authorizedUser ?? "",
      name: link.name,
      address: link.host,
    },
  };
}

class EventIterator implements AsyncIterableIterator<ServerEvent> {
  readonly #leave: () => void;
  #waiting: ServerEvent[] = [];
  #missed = 0;
  #isOver = false;
  #wake: (() => void) | null = null;

  constructor(leave: () => void) {
    this.#leave = leave;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<ServerEvent, undefined>> {
    while (this.#waiting.length === 0 && !this.#isOver) {
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    const value = this.#waiting.shift();
    return value === undefined ? { done: true, value } : { done: false, value };
  }

  return(): Promise<IteratorResult<ServerEvent, undefined>> {
    this.#waiting = [];
    this.end();
    this.#leave();
    return Promise.resolve({ done: true, value: undefined });
  }

  push(event: ServerEvent): void {
    if (this.#waiting.length >= MAX_WAITING) {
      this.#missed++;
      return;
    }
    if (this.#missed > 0) {
      this.#waiting.push({ type: "missed", count: this.#missed, at: event.at });
      this.#missed = 0;
    }
    this.#waiting.push(event);
    this.#wake?.();
  }

  end(): void {
    this.#isOver = true;
    this.#wake?.();
  }
}
