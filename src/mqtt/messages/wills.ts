/** The wills of an account: those of connected clients, and those that wait for their delay. */
import {
  goQuote,
  identityOf,
  type Latin1,
  latin1Bytes,
  type Link,
  type MemoryShare,
  type Millis,
  type Timer,
  type UserIdentity,
} from "../../core/index.ts";
import type { Context, LoginCheck } from "../host.ts";
import type { Will } from "../packets/connect.ts";
import { PROPERTY } from "../packets/properties.ts";
import { ITEM_BYTES, type Store, type Waiter } from "../store/store.ts";
import { propertyLines } from "./headers.ts";
import { authorOf, type HeldMessage, type Publisher } from "./publisher.ts";

/** The memory for one account's delayed wills. Above it, the oldest are published early. */
const MAX_DELAYED_BYTES = 32 * 1024 * 1024;
/** A will up to this size counts as a part of its connection. */
const SMALL_WILL = 2048;
const PROPERTY_BYTES = 128;

export interface KeptWill extends Will {
  readonly isV5: boolean;
  readonly author: string;
  /** Null for a will without a delay. */
  readonly checkLogin: LoginCheck | null;
}

interface Delayed {
  readonly will: KeptWill;
  /** The subject after mappings. */
  readonly subject: Latin1;
  readonly origin: UserIdentity;
  readonly size: number;
  readonly timer: Timer;
}

function sizeOf({ subject, payload, properties }: Will): number {
  let size = ITEM_BYTES + subject.length + payload.length;
  for (const text of properties.texts.values()) size += text.length;
  for (const [name, value] of properties.user) size += PROPERTY_BYTES + name.length + value.length;
  return size;
}

const excessOf = (will: Will): number => Math.max(0, sizeOf(will) - SMALL_WILL);

/** Builds the message. Its expiry counts from now. */
export function willMessage(
  { engine }: Context,
  { qos, retain, author, ...will }: KeptWill,
): HeldMessage {
  const flag = will.isV5 && retain ? "Nmqtt-Retain:1\r\n" : "";
  const lines = flag + propertyLines(will.properties, engine.world.date(engine.now));
  const payload = latin1Bytes(will.payload);
  return { subject: will.subject, payload, qos, retain, author, lines, storeLines: "", reply: "" };
}

export class Wills {
  readonly #context: Context;
  readonly #publisher: Publisher;
  readonly #waiter: Waiter;
  /** By session key, oldest first. */
  readonly #delayed = new Map<string, Delayed>();
  readonly #delayedMemory: MemoryShare;
  readonly #connectedMemory: MemoryShare;

  constructor(store: Store, publisher: Publisher, waiter: Waiter) {
    this.#context = store.context;
    this.#publisher = publisher;
    this.#waiter = waiter;
    this.#delayedMemory = store.memoryShare();
    this.#connectedMemory = store.memoryShare();
  }

  /** Counts the will of a new connection until `release`. Returns null if it does not fit. */
  keep(link: Link, will: Will, isV5: boolean): KeptWill | null {
    const excess = excessOf(will);
    if (excess > 0 && !this.#connectedMemory.admits(excess)) return null;
    this.#connectedMemory.charge(excess);
    const isDelayed = will.properties.numbers.has(PROPERTY.willDelay);
    const checkLogin = isDelayed ? this.#context.host.watchLogin(link) : null;
    return { ...will, isV5, author: authorOf(link), checkLogin };
  }

  release(will: KeptWill): void {
    this.#connectedMemory.release(excessOf(will));
  }

  /** Publishes the will of a closing link after `delay`. */
  publishAfter(delay: Millis, key: string, link: Link, will: KeptWill): void {
    const { engine, port } = this.#context;
    const subject = this.#publisher.admit(link, will.subject);
    if (subject === null || subject === "") return;
    const origin = identityOf(link);
    if (delay === 0) return this.#publish(origin, { ...will, subject });
    const timer = port.timer(() => this.publishNow(key));
    timer.set(engine.now + delay);
    // The identity keeps the login in memory.
    const size = sizeOf(will) + ITEM_BYTES + link.loginBytes;
    this.cancel(key);
    this.#delayed.set(key, { will, subject, origin, size, timer });
    const memory = this.#delayedMemory;
    memory.charge(size);
    for (const oldest of this.#delayed.keys()) {
      if (memory.used <= MAX_DELAYED_BYTES && memory.admits(0)) break;
      this.publishNow(oldest);
    }
  }

  /** Ends the delay of a session's will. It is published with the rights that its user has now. */
  publishNow(key: string): void {
    const delayed = this.#delayed.get(key);
    if (delayed === undefined) return;
    this.cancel(key);
    const { will, subject, origin } = delayed;
    const { engine } = this.#context;
    const user = will.checkLogin?.() ?? null;
    const publishFilter = user?.permissions
      ? engine.accounts.permissions.of(user.permissions).publish
      : null;
    if (user !== null && publishFilter?.allows(subject) !== false)
      return this.#publish({ ...origin, user, publishFilter }, { ...will, subject });
    const text = `A delayed MQTT will on ${goQuote(subject)} is dropped: its user may no longer publish it`;
    engine.log("notice", null, text);
  }

  cancel(key: string): void {
    const delayed = this.#delayed.get(key);
    if (delayed === undefined) return;
    delayed.timer.cancel();
    this.#delayedMemory.release(delayed.size);
    this.#delayed.delete(key);
  }

  /** Publishes the delayed wills at once, because the server stops. */
  flush(): void {
    for (const key of this.#delayed.keys()) this.publishNow(key);
  }

  #publish(origin: UserIdentity, will: KeptWill): void {
    const context = this.#context;
    context.port.defer(() => {
      this.#publisher.publishHeld(origin, willMessage(context, will), this.#waiter);
    });
  }
}
