/**
 * Ends the sessions of one account when their expiry interval has passed.
 *
 * 1. A disconnect starts a timer, and writes its time and a TTL into the session's record.
 * 2. If that write fails, the timer alone ends the session.
 * 3. A record without that time that an earlier run of this server has written counts from the server's start.
 * 4. Any other record without that time may belong to a connected client, and does not expire.
 */
import type { MemoryShare, Millis, Procedure, Timer } from "../core/index.ts";
import type { AccountBroker } from "./account-broker.ts";
import { StoreError } from "./errors.ts";
import type { StoredMessage } from "./host.ts";
import { headerBlock } from "./messages/headers.ts";
import { NEVER } from "./packets/connect.ts";
import {
  encodeRecord,
  parseRecord,
  type SessionRecord,
  writerLine,
  writerOf,
} from "./store/session-record.ts";
import { ITEM_BYTES, SESSIONS, type Store } from "./store/store.ts";

const RETRY_DELAY: Millis = 60_000;

interface Countdown {
  readonly timer: Timer;
  readonly deadline: Millis;
  readonly consumer: string;
  /** The record has a TTL, so the store removes it even if this server cannot. */
  hasTtl: boolean;
}

export class SessionExpiry {
  readonly #account: AccountBroker;
  readonly #store: Store;
  readonly #memory: MemoryShare;
  /** By session key. */
  readonly #countdowns = new Map<string, Countdown>();
  #hasSearched = false;

  constructor(account: AccountBroker) {
    this.#account = account;
    this.#store = account.store;
    this.#memory = account.store.memoryShare();
  }

  /**
   * Starts the interval of a session whose client left at `closedAt`, and runs `save`, which writes that time.
   * If the timer does not fit into memory, the record and the consumer expire in the store, as after a restart.
   */
  *begin(
    key: string,
    { expiry, consumer }: Pick<SessionRecord, "expiry" | "consumer">,
    closedAt: Millis,
    save: Procedure<unknown>,
  ): Procedure {
    this.cancel(key);
    if (expiry === NEVER || !this.#memory.admits(ITEM_BYTES)) return void (yield* save);
    this.#memory.charge(ITEM_BYTES);
    const timer = this.#store.context.port.timer(() => this.#elapsed(key, countdown));
    const countdown = { timer, deadline: closedAt + expiry * 1000, consumer, hasTtl: false };
    this.#countdowns.set(key, countdown);
    timer.set(Math.max(countdown.deadline, this.#store.context.engine.now + 1));
    yield* save;
    countdown.hasTtl = true;
  }

  cancel(key: string): void {
    this.#countdowns.get(key)?.timer.cancel();
    if (this.#countdowns.delete(key)) this.#memory.release(ITEM_BYTES);
  }

  /** `stored` is the message that holds the record. */
  hasExpired(key: string, record: SessionRecord, stored: StoredMessage): boolean {
    const { expiry, closed } = record;
    const { engine, host } = this.#store.context;
    if (expiry === 0 || expiry === NEVER) return expiry === 0;
    const countdown = this.#countdowns.get(key);
    // A running timer does not depend on the date, wherever the store is.
    if (countdown !== undefined && this.#isOwn(stored)) return countdown.deadline <= engine.now;
    if (closed !== null)
      return this.#store.deadlineOf(SESSIONS, stored.seq, closed + expiry * 1000) <= engine.now;
    return this.#wasInterrupted(record, stored) && host.started + expiry * 1000 <= engine.now;
  }

  /** Starts the intervals of the sessions that were connected when this server crashed. Only a local store can be searched. */
  searchOnce(): void {
    if (this.#hasSearched || !this.#store.location.isLocal) return;
    this.#hasSearched = true;
    this.#store.context.port.start(this.#search());
  }

  *#search(): Procedure {
    const store = this.#store;
    const { context, account } = store;
    const search = context.host.localMessages(account.name)?.openSessions();
    if (search === undefined) return;
    for (const subject of yield* context.port.awaitJob(account, search)) {
      if (context.isStopping) return;
      const key = subject.slice(store.sessionPrefix.length);
      try {
        yield* this.#account.turns.run(key, this.#closeInterrupted(key));
      } catch (error) {
        if (!(error instanceof StoreError)) throw error;
        store.warn(error);
      }
    }
  }

  *#closeInterrupted(key: string): Procedure {
    const store = this.#store;
    const { engine, host } = store.context;
    const subject = store.sessionPrefix + key;
    const stored = yield* store.load(SESSIONS, subject);
    if (stored === null || this.#account.holders.has(key)) return;
    const record = parseRecord(stored.payload);
    if (!this.#wasInterrupted(record, stored) || this.#countdowns.has(key)) return;
    const closed = Math.floor(engine.world.date(engine.now) - (engine.now - host.started));
    const payload = encodeRecord({ ...record, closed });
    // The client may connect to another server meanwhile.
    const condition = `Nats-Expected-Last-Subject-Sequence:${stored.seq}\r\n`;
    const header = headerBlock(writerLine(store.writer) + condition);
    const save = store.save(subject, header, payload, closed + record.expiry * 1000);
    yield* this.begin(key, record, host.started, save);
  }

  #elapsed(key: string, countdown: Countdown): void {
    const { engine, port } = this.#store.context;
    port.start(this.#account.turns.run(key, this.#erase(key, countdown)), (error) => {
      this.#store.warn(error);
      if (this.#countdowns.get(key) !== countdown) return;
      if (error === null || countdown.hasTtl) this.cancel(key);
      else countdown.timer.set(engine.now + RETRY_DELAY);
    });
  }

  /** Erases the session, unless its client has connected meanwhile, here or to another server. */
  *#erase(key: string, countdown: Countdown): Procedure {
    const stored = yield* this.#store.load(SESSIONS, this.#store.sessionPrefix + key);
    if (this.#countdowns.get(key) !== countdown) return;
    // The stream may already have removed the record by its TTL.
    if (stored === null || this.#isOwn(stored))
      yield* this.#account.erase(key, countdown.consumer, true);
  }

  #wasInterrupted({ closed }: SessionRecord, stored: StoredMessage): boolean {
    const isOfThisRun = writerOf(stored.header)?.run === this.#store.writer.run;
    return closed === null && this.#isOwn(stored) && !isOfThisRun;
  }

  /** A record from before 2.0.0 names no server. Without links, no other server can have written it. */
  #isOwn({ header }: StoredMessage): boolean {
    const server = writerOf(header)?.server;
    const { writer, context } = this.#store;
    return server === undefined ? !context.host.hasLinks : server === writer.server;
  }
}
