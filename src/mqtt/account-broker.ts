/**
 * The MQTT state of one account on this server: its store, and the connections by client
 * identifier. Connects and disconnects of one identifier run one after the other.
 */
import { StoreError } from "./errors.ts";
import {
  type Account,
  bytesToHex,
  latin1,
  type Latin1,
  latin1Bytes,
  latin1ToUtf8,
  type Link,
  type Message,
  type Millis,
  type Procedure,
  sha256,
  waitFor,
} from "../core/index.ts";
import { Fifo } from "./fifo.ts";
import type { Context } from "./host.ts";
import { Publisher, textRange } from "./messages/publisher.ts";
import { ResponseTopics } from "./messages/responses.ts";
import { Wills } from "./messages/wills.ts";
import { SessionExpiry } from "./session-expiry.ts";
import type { Session } from "./session/session.ts";
import { BrokerStatus } from "./status.ts";
import { CONSUMER_NOT_FOUND } from "./store/feed.ts";
import { RetainedMessages } from "./store/retained.ts";
import { NO_PROGRESS, parseRecord, type SessionRecord } from "./store/session-record.ts";
import { MESSAGES, SESSIONS, Store, type Waiter, writeError } from "./store/store.ts";
import { UnsavedMessages } from "./store/unsaved.ts";
import { upgradeRetained } from "./takeover/retained-stream.ts";
import { adoptSession } from "./takeover/sessions.ts";
import { Turns } from "./turns.ts";

const RESYNC_RETRY: Millis = 1000;
const IDLE_POLL: Millis = 100;

/** A connection that holds, or is about to hold, a client identifier. */
export interface Holder {
  readonly link: Link;
  readonly session: Session | null;
  /** Closes the connection. `isRemote`: the session moved to another server. */
  takenOver(isRemote: boolean): void;
  storeFailed(error: unknown): void;
}

/** 96 bits of a client identifier's hash, so that no client can choose another's key. */
export function keyOf(clientId: Latin1): string {
  return bytesToHex(sha256(latin1Bytes(clientId)).subarray(0, 12));
}

export class AccountBroker implements Waiter {
  readonly context: Context;
  readonly store: Store;
  readonly retained: RetainedMessages;
  readonly publisher: Publisher;
  readonly status: BrokerStatus;
  readonly wills: Wills;
  readonly unsaved: UnsavedMessages;
  /** All by session key. */
  readonly holders = new Map<string, Holder>();
  readonly turns = new Turns<string>();
  readonly expiry: SessionExpiry;
  /** The subjects of the held messages that are being released, with those who wait for the end. */
  readonly releases = new Map<string, ((value: null) => void)[]>();
  #responses: ResponseTopics | null = null;
  #opening: ((error: unknown) => void)[] | null = null;
  #isDeleted = false;
  #resyncs = 0;
  #writes = 0;
  #answers = 0;
  readonly #afterWrites = new Fifo<{ readonly writes: number; readonly resume: () => void }>();
  #failedWrites = 0;

  constructor(context: Context, account: Account) {
    this.context = context;
    this.store = new Store(context, account);
    this.expiry = new SessionExpiry(this);
    this.retained = new RetainedMessages(this.store);
    this.publisher = new Publisher(context, account, this.store, this.retained);
    this.status = new BrokerStatus(this);
    this.wills = new Wills(this.store, this.publisher, this);
    this.unsaved = new UnsavedMessages(this);
    this.store.keepListening("$MQTT.takeover", (source, m) => this.#noticed(source, m));
  }

  get responses(): ResponseTopics {
    return (this.#responses ??= new ResponseTopics(this.store));
  }

  /** Whether no request is open, and no connect or disconnect is in progress. */
  get isIdle(): boolean {
    return this.store.isIdle && this.turns.isIdle && !this.unsaved.isWaiting;
  }

  /** The account is the `Waiter` for writes that no client waits for. */
  expect(): void {
    this.#writes++;
  }

  answered(error: string | null): void {
    if (error !== null) this.#warnSoon(error);
    this.#answers++;
    while (this.#afterWrites.first?.writes === this.#answers) this.#afterWrites.shift()?.resume();
  }

  /** Waits for the answers to the writes so far, such as those of a will. */
  *awaitWrites(): Procedure {
    const writes = this.#writes;
    if (this.#answers < writes) yield (resume) => this.#afterWrites.push({ writes, resume });
  }

  #warnSoon(error: string): void {
    if (this.#failedWrites++ > 0) return;
    // Thousands of writes can time out together.
    this.context.port.defer(() => {
      const others = this.#failedWrites - 1;
      this.store.warn(writeError(others === 0 ? error : `${error} (and ${others} more)`));
      this.#failedWrites = 0;
    });
  }

  /** Makes sure that the streams exist and that the retained messages are loaded. */
  *open(): Procedure {
    if (this.store.isOpen) return;
    if (this.#opening === null) {
      const waiting: ((error: unknown) => void)[] = (this.#opening = []);
      this.context.port.start(this.#open(), (error) => {
        this.#opening = null;
        this.store.isOpen = error === null;
        for (const done of waiting) done(error);
      });
    }
    const error = yield* waitFor<unknown>((done) => this.#opening?.push(done));
    if (error !== null) throw error;
  }

  /** Ends the subscriptions in a deleted account, once its clients' last writes are done. */
  suspend(): void {
    if (this.#isDeleted) return;
    this.#isDeleted = true;
    this.context.port.start(this.#suspendWhenIdle());
  }

  /** The account has a client, so it exists again if it was deleted. */
  resume(): void {
    if (!this.#isDeleted) return;
    this.#isDeleted = false;
    this.store.resume();
  }

  *#suspendWhenIdle(): Procedure {
    while (this.#isDeleted && (!this.isIdle || this.holders.size > 0 || this.#opening !== null))
      yield* this.context.port.sleep(IDLE_POLL);
    if (!this.#isDeleted) return;
    this.retained.unfollow();
    this.store.suspend();
  }

  /** Gives the identifier to a connection, and closes the one that held it. */
  claim(key: string, holder: Holder): void {
    this.holders.get(key)?.takenOver(false);
    this.holders.set(key, holder);
  }

  /** Creates the streams again if they are gone, as those in memory are after an account's deletion. */
  *#loadSession(key: string): ReturnType<Store["load"]> {
    const { store } = this;
    const { identity } = store;
    try {
      return yield* store.load(SESSIONS, store.sessionPrefix + key);
    } catch (error) {
      if (!store.location.isLocal || (store.isOpen && store.identity === identity)) throw error;
      yield* this.open();
      return yield* store.load(SESSIONS, store.sessionPrefix + key);
    }
  }

  /** Returns the session that a connection continues, or erases it and returns null. */
  *load(clientId: Latin1, key: string, cleanStart: boolean): Procedure<SessionRecord | null> {
    const { store } = this;
    yield* this.open();
    store.send("$MQTT.takeover", textRange(`${store.identity} ${key} ${store.writer.run}`));
    if (store.isTakenOver) yield* adoptSession(store, clientId, key, cleanStart);
    const stored = yield* this.#loadSession(key);
    const record = stored === null ? null : parseRecord(stored.payload);
    const continues =
      stored !== null &&
      record !== null &&
      !cleanStart &&
      !this.expiry.hasExpired(key, record, stored);
    // A delayed will is due when its session ends, and is void if the session continues.
    if (!continues) {
      this.wills.publishNow(key);
      this.publisher.localQueues.take(key);
    }
    this.#cancelTimers(key);
    if (record === null) return null;
    if (!continues) {
      yield* this.erase(key, record.consumer, true);
      return null;
    }
    if (record.store === store.identity) return record;
    const filters = record.filters.map((filter) => ({ ...filter, since: 0, backlogs: [] }));
    return { ...record, ...NO_PROGRESS, released: record.released, filters, ended: [] };
  }

  /** Deletes a session's consumer, and its record and held messages if it `isStored`. */
  *erase(key: string, consumer: string | null, isStored: boolean): Procedure {
    const { store } = this;
    if (consumer !== null)
      yield* store.call(`CONSUMER.DELETE.${MESSAGES.name}.${consumer}`, null, CONSUMER_NOT_FOUND);
    if (!isStored) return;
    const subject = latin1ToUtf8((store.sessionPrefix + key) as Latin1);
    for (const filter of [`${subject}.*`, subject])
      yield* store.call(`STREAM.PURGE.${SESSIONS.name}`, { filter });
  }

  /** Catches up with a store behind a link that was down, and tries until that succeeds. */
  *resync(): Procedure {
    const attempt = ++this.#resyncs;
    this.store.isOpen = false;
    while (this.holders.size > 0 && attempt === this.#resyncs) {
      try {
        yield* this.open();
      } catch (error) {
        this.store.warn(error);
        yield* this.context.port.sleep(RESYNC_RETRY);
        continue;
      }
      for (const holder of this.holders.values()) {
        if (holder.session === null) continue;
        this.context.port.start(holder.session.resync(), (error) => {
          if (error !== null) holder.storeFailed(error);
        });
      }
      return;
    }
  }

  *#open(): Procedure {
    const before = this.store.identity;
    const retainedStream = yield* this.store.open();
    if (before !== "" && before !== this.store.identity) {
      const error = new StoreError("the MQTT streams were created again");
      for (const holder of this.holders.values())
        if (holder.session !== null) holder.storeFailed(error);
    }
    yield* upgradeRetained(this.store, retainedStream);
    yield* this.retained.follow();
    this.expiry.searchOnce();
  }

  #cancelTimers(key: string): void {
    this.wills.cancel(key);
    this.expiry.cancel(key);
  }

  /** Another server that uses the same store has a new connection for a session. */
  #noticed(source: Link | null, m: Message): number {
    if (source?.kind.isServer !== true) return 1;
    const text = latin1(m.bytes, m.payloadStart + m.headerLength, m.payloadStart + m.size);
    const [identity, key = "", name] = text.split(" ");
    if (identity !== this.store.identity || name === this.store.writer.run) return 1;
    this.#cancelTimers(key);
    this.publisher.localQueues.discard(key);
    const holder = this.holders.get(key);
    if (holder !== undefined) this.context.port.defer(() => holder.takenOver(true));
    return 1;
  }
}
