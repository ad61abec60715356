/** Implements `server.events()`. No event objects are created while there is no reader. */
import {
  KIND_CLIENT,
  KIND_LEAF,
  latin1ToUtf8,
  type ClosedState,
  type Latin1,
  type Link,
} from "../../core/index.ts";
import type { LinkError } from "../../monitoring/link-errors.ts";
import type { DiscardReason, SpoolDiscard, SpoolEvent } from "../../spool/types.ts";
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
  /** Set for a leaf link that only tests a login, as `frond doctor` does. Its end is no outage. */
  readonly purpose?: "check";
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
    | {
        /** A client has logged in. */
        readonly type: "client.connected";
        readonly connection: EventConnection;
      }
    | {
        /** The connection of a client that had logged in has closed. */
        readonly type: "client.closed";
        readonly connection: EventConnection;
        readonly reason: string;
      }
    | {
        /** An incoming or outgoing leaf link has completed its handshake. */
        readonly type: "link.up";
        readonly connection: EventConnection;
      }
    | {
        /** A leaf link that was up has closed. */
        readonly type: "link.down";
        readonly connection: EventConnection;
        readonly reason: string;
      }
    | {
        /** Permissions blocked a publish, a delivery or a subscription. */
        readonly type: "denied";
        readonly connection: EventConnection;
        readonly operation: "publish" | "deliver" | "subscribe";
        readonly subject: string;
      }
    | {
        /** The connection is a slow consumer. */
        readonly type: "slow";
        readonly connection: EventConnection;
      }
    | (SpoolEvent & { readonly spool: EventSpool })
    | {
        /** A new configuration has been applied. */
        readonly type: "reloaded";
      }
    | {
        /** `count` events were dropped here, because you read them too slowly. */
        readonly type: "missed";
        readonly count: number;
      }
  );

/** Only `events({ failures: true })` yields it, so that a `switch` over `ServerEvent` stays complete. */
export interface LinkFailedEvent extends At {
  /**
   * With `failures: true`: a remote's attempt failed, its login was refused, or its link ended
   * (`wasUp`). `error` has a stable `code` and the sentence that `frond links` shows.
   */
  readonly type: "link.failed";
  readonly remoteId: number;
  readonly account: string;
  /** The `host:port` that was dialled. */
  readonly address: string;
  readonly error: LinkError;
  readonly wasUp: boolean;
}

export interface EventOptions {
  /** Also yields `link.failed`. */
  readonly failures?: boolean | undefined;
}

/** Only `events({ discards: true })` yields it. */
export interface SpoolDiscardedEvent extends At {
  /**
   * With `discards: true`: a spool has given up `count` messages. The first events report all earlier
   * discards, including those of the start. A slow reader gets sums, and misses none.
   */
  readonly type: "spool.discarded";
  readonly spool: EventSpool;
  /** `unwritten`: the spool has closed with messages that were only in memory. */
  readonly reason: DiscardReason | "damaged" | "unwritten";
  readonly count: number;
}

export interface DiscardEventOptions extends EventOptions {
  /** Also yields `spool.discarded`. */
  readonly discards: boolean;
}

export type NamedDiscard = Omit<SpoolDiscardedEvent, "type" | "at">;

interface DiscardSource {
  discards(): NamedDiscard[];
}

type AnyEvent = ServerEvent | LinkFailedEvent | SpoolDiscardedEvent;

/** An event without its time. */
type EventBody = AnyEvent extends infer E ? (E extends At ? Omit<E, "at"> : never) : never;

/** The limit on queued events for one reader. */
const MAX_WAITING = 4096;

export class Events {
  readonly #readers = new Set<EventIterator>();

  /** Yields the earlier discards of `spools` if asked to, and then all events until the server stops. */
  read(
    options: Partial<DiscardEventOptions>,
    spools: DiscardSource | null,
  ): AsyncIterableIterator<AnyEvent>;
  read(): AsyncIterableIterator<ServerEvent>;
  read(
    options: Partial<DiscardEventOptions> = {},
    spools: DiscardSource | null = null,
  ): AsyncIterableIterator<AnyEvent> {
    const reader = new EventIterator(options, () => this.#readers.delete(reader));
    if (options.discards === true)
      for (const one of spools?.discards() ?? []) reader.pushDiscard(one);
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

  failed(
    { id, account }: { readonly id: number; readonly account: string },
    address: string,
    error: LinkError,
    wasUp: boolean,
  ): void {
    if (this.#readers.size > 0)
      this.#emit({ type: "link.failed", remoteId: id, account, address, error, wasUp });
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

  discarded(discard: SpoolDiscard, spool: EventSpool): void {
    for (const reader of this.#readers) reader.pushDiscard({ ...discard, spool });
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
      ...(link.leaf?.isCheck === true && { purpose: "check" as const }),
    },
  };
}

const keyOf = ({ spool, reason }: NamedDiscard): string => JSON.stringify([spool, reason]);

class EventIterator implements AsyncIterableIterator<AnyEvent> {
  readonly #wantsFailures: boolean;
  /** The waiting event of each spool and reason, or null if the reader wants no discards. */
  readonly #discards: Map<string, { count: number }> | null;
  readonly #leave: () => void;
  #waiting: AnyEvent[] = [];
  #missed = 0;
  #isOver = false;
  #wake: (() => void) | null = null;

  constructor(
    { failures = false, discards = false }: Partial<DiscardEventOptions>,
    leave: () => void,
  ) {
    this.#wantsFailures = failures;
    this.#discards = discards ? new Map() : null;
    this.#leave = leave;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<AnyEvent, undefined>> {
    while (this.#waiting.length === 0 && !this.#isOver) {
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    const value = this.#waiting.shift();
    if (value?.type === "spool.discarded") this.#discards?.delete(keyOf(value));
    return value === undefined ? { done: true, value } : { done: false, value };
  }

  return(): Promise<IteratorResult<AnyEvent, undefined>> {
    this.#waiting = [];
    this.end();
    this.#leave();
    return Promise.resolve({ done: true, value: undefined });
  }

  push(event: AnyEvent): void {
    if (event.type === "link.failed" && !this.#wantsFailures) return;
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

  /** These events are exempt from `MAX_WAITING`, because the number of spools limits them. */
  pushDiscard(discard: NamedDiscard): void {
    if (this.#discards === null) return;
    const waiting = this.#discards.get(keyOf(discard));
    if (waiting !== undefined) {
      waiting.count += discard.count;
      return;
    }
    const event = { type: "spool.discarded" as const, ...discard, at: dateNow() };
    this.#discards.set(keyOf(discard), event);
    this.#waiting.push(event);
    this.#wake?.();
  }

  end(): void {
    this.#isOver = true;
    this.#wake?.();
  }
}
