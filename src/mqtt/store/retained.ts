/**
 * An account's retained messages. They are stored in `$MQTT_rmsgs` in nats-server's format. Each
 * server follows that stream, and keeps an index and a limited cache of the messages in memory.
 */
import { answerOf } from "./answers.ts";
import { StoreError } from "../errors.ts";
import {
  copyOf,
  detached,
  each,
  hasWildcard,
  isValidLiteral,
  latin1,
  type Latin1,
  latin1ToUtf8,
  type Link,
  type Message,
  type Millis,
  type Origin,
  type Procedure,
  type Task,
  type Timer,
  utf8ToLatin1,
  waitFor,
} from "../../core/index.ts";
import type { StoredMessage } from "../host.ts";
import { Range } from "../messages/frames.ts";
import { expiryIn, headerValue } from "../messages/headers.ts";
import type { Publication } from "../messages/publisher.ts";
import { deliveryInfo, Feed, type FeedReader } from "./feed.ts";
import { NANOS_PER_MILLI, NO_MEMORY, refuse, RETAINED, type Store, type Waiter } from "./store.ts";
import { type RetainedEntry, RetainedIndex, type RetainedMessage } from "./retained-index.ts";
import { deliveredHeader, readRetained, retainedHeader } from "./retained-record.ts";

/** How often a broker that reads the retained messages checks whether a failed write holds them back. */
const DISK_CHECK_INTERVAL = 100;
/** A record that clears a topic is kept this long, so that all servers see it. */
const MARKER_LIFETIME: Millis = 60_000;
const FOLLOWER_LIFETIME: Millis = 300_000;
const FOLLOWER_WINDOW = 256;
/** Clearing records are deleted in batches, so that the requests do not pile up. */
const SWEEP_BATCH = 32;
const SWEEP_PAUSE: Millis = 10;
/** How often the index is searched for expired messages, while it has some that can expire. */
const EXPIRY_INTERVAL: Millis = 60_000;

/** Whether JetStream's API can name exactly this subject. Otherwise only its sequence does. */
const isAddressable = (subject: Latin1): boolean =>
  isValidLiteral(RETAINED.prefix + subject) && utf8ToLatin1(latin1ToUtf8(subject)) === subject;

export class RetainedMessages implements FeedReader {
  readonly isReading = true;
  readonly #store: Store;
  readonly #entries: RetainedIndex;
  readonly #markers = new Map<RetainedEntry, Millis>();
  readonly #markerTimer: Timer;
  readonly #expiryTimer: Timer;
  #feed: Feed | null = null;
  #generation = 0;
  #taken = 0;
  #lastSeq = 0;
  #isCaughtUp = false;
  #onProgress: (() => void) | null = null;

  constructor(store: Store) {
    const { engine, port } = store.context;
    this.#store = store;
    this.#entries = new RetainedIndex(store);
    this.#expiryTimer = port.timer(() => port.runJob(store.account, this.#removeExpired()));
    this.#markerTimer = port.timer(() => this.#sweep(engine.now));
    store.keepListening("$MQTT.JSA.*.RD", (source, m) => this.#deletedElsewhere(source, m));
  }

  /** Reads the whole stream, and then follows it. Entries that it no longer has are removed. */
  *follow(): Procedure {
    const { context } = this.#store;
    if (this.#feed !== null) context.port.start(this.#feed.remove());
    const generation = ++this.#generation;
    const feed = (this.#feed = new Feed(this.#store, RETAINED, context.randomName(), this));
    const waiting = yield* feed.configure({
      deliver_policy: "all",
      max_ack_pending: FOLLOWER_WINDOW,
      inactive_threshold: FOLLOWER_LIFETIME * NANOS_PER_MILLI,
      mem_storage: true,
    });
    this.#isCaughtUp = false;
    if (waiting > 0 && !(yield* this.#catchUp())) return;
    if (generation === 1) return;
    const removeMissing = this.#each((entry) => {
      if (entry.generation < generation && entry.seq !== Infinity) this.#remove(entry);
    });
    yield* context.port.awaitJob(this.#store.account, removeMissing);
  }

  /** Stops until the next `follow`. The consumer expires. */
  unfollow(): void {
    this.#feed?.close();
    this.#feed = null;
  }

  take(m: Message): void {
    const { seq, subjectStart, pending } = deliveryInfo;
    const start = m.payloadStart + m.headerLength;
    const { subject, header, payload } = readRetained({
      subject: latin1(m.bytes, subjectStart, m.replyEnd),
      header: latin1(m.bytes, m.payloadStart, start),
      payload: copyOf(m.bytes, start, m.payloadStart + m.size),
    });
    const known = this.#entries.get(subject);
    const isCurrent = (known?.generation ?? 0) >= this.#generation || known?.seq === Infinity;
    const isTopic = subject !== "" && !hasWildcard(subject);
    if (known === undefined ? isTopic : !isCurrent || known.seq < seq) {
      const expires = this.#store.expiryOf(RETAINED, deliveryInfo, expiryIn(header));
      const entry = this.#entryOf(subject, seq, { header, payload }, expires);
      const isDenied = this.#store.rules.deniesImport("retained", subject, {
        seq,
        header,
        payload,
      });
      if (!isDenied && (known !== undefined || this.#entries.admits(entry, true)))
        this.#put(entry, known);
    }
    this.#lastSeq = seq;
    this.#taken++;
    if (pending > 0) return;
    this.#isCaughtUp = true;
    this.#onProgress?.();
  }

  get(subject: string): RetainedEntry | undefined {
    const entry = this.#entries.get(subject);
    return entry?.isCleared === true ? undefined : entry;
  }

  /** The entries that a pattern matches, cleared ones included. See `SubjectTree.match`. */
  match(pattern: string): Iterable<RetainedEntry | null> {
    return this.#entries.match(pattern);
  }

  /** The entry's message from the cache or a local stream. After null, only `read` can tell. */
  readAtOnce({ cached, subject, seq }: RetainedEntry): RetainedMessage | null {
    return cached ?? this.#messageOf(subject, this.#store.loadAtOnce(RETAINED, seq));
  }

  *read({ cached, subject, seq }: RetainedEntry): Procedure<RetainedMessage | null> {
    if (cached !== null) return cached;
    const store = this.#store;
    let stored = isAddressable(subject)
      ? yield* store.load(RETAINED, RETAINED.prefix + subject)
      : null;
    if (seq > 0 && seq !== Infinity) stored ??= yield* store.load(RETAINED, seq);
    return this.#messageOf(subject, stored);
  }

  /** Retains a message on the subject in `context.frames`. An empty payload clears the topic. */
  save(
    origin: Origin,
    { qos, author, lines }: Pick<Publication, "qos" | "author" | "lines">,
    payload: Range,
    expires: number,
    waiter: Waiter,
  ): void {
    const subject = this.#store.context.frames.subjectText;
    // A mapping can produce such a subject. It would stand for other topics in the store.
    if (hasWildcard(subject)) return refuse(waiter, "the subject has a wildcard");
    const facts = { subject, qos, author, origin: this.#store.rules.origin };
    const header = retainedHeader(facts, payload.length === 0, lines);
    const earlier = this.#entries.get(subject);
    const entry = this.#entryOf(subject, Infinity, { header, payload: payload.copy() }, expires);
    if (earlier === undefined && !this.#entries.admits(entry, false))
      return refuse(waiter, NO_MEMORY);
    // On a full disk, the local store would return the refused message in place of this one.
    const fallback = this.#store.location.isLocal ? (earlier?.cached ?? null) : null;
    this.#put(entry, earlier);
    if (this.#store.rules.deniesExport(this.#store.context.frames)) {
      // It stays until a later message replaces it, if the cache has room for it.
      entry.seq = this.#lastSeq;
      entry.generation = Infinity;
      if (entry.cached !== null || entry.isCleared) return;
      this.#remove(entry);
      return refuse(waiter, "the memory for retained messages is full");
    }
    this.#store.saveShared(origin, RETAINED, header, payload, expires, {
      expect: () => waiter.expect(),
      answered: (error, text) => {
        entry.seq = error === null ? (answerOf(text).seq ?? 0) : 0;
        if (error !== null) this.#undo(entry, earlier, fallback);
        waiter.answered(error, text);
      },
    });
  }

  /** Clears the messages from this server whose author may no longer publish them. */
  revoke(mayPublish: (author: string, subject: Latin1) => boolean, waiter: Waiter): void {
    const { account, context, origin } = this.#store;
    const clear = this.#each(({ author, subject, isCleared }) => {
      if (isCleared || author === "" || mayPublish(author, subject)) return;
      context.frames.setSubject(subject);
      this.save(origin, { qos: 0, author: "", lines: "" }, new Range(), 0, waiter);
    });
    context.port.start(context.port.awaitJob(account, clear));
  }

  /** Null unless the stored message is on this subject, and may be delivered here. */
  #messageOf(subject: Latin1, stored: StoredMessage | null): RetainedMessage | null {
    if (stored === null) return null;
    const own = stored.subject.slice(RETAINED.prefix.length) as Latin1;
    const record = readRetained({ subject: own, header: stored.header, payload: stored.payload });
    if (record.subject !== subject) return null;
    const message = { seq: stored.seq, header: record.header, payload: record.payload };
    return this.#store.rules.deniesImport("retained", subject, message) ? null : message;
  }

  #each(visit: (entry: RetainedEntry) => void): Task {
    return each(this.#entries.match(">"), (entry) => {
      if (entry !== null) visit(entry);
    });
  }

  /**
   * Waits for the last stored message, for as long as messages keep coming. Returns false if a full
   * disk holds the rest back. The feed delivers those when they are written.
   */
  *#catchUp(): Procedure<boolean> {
    const { engine, host, port } = this.#store.context;
    let deadline = engine.now + host.settings.jsApiTimeout;
    const timer = port.timer(() => this.#onProgress?.());
    for (let before = this.#taken; !this.#isCaughtUp; before = this.#taken) {
      timer.set(engine.now + DISK_CHECK_INTERVAL);
      yield* waitFor<void>((done) => (this.#onProgress = done));
      timer.cancel();
      if (before !== this.#taken) deadline = engine.now + host.settings.jsApiTimeout;
      else if (this.#store.writeFailure(RETAINED) !== null) return false;
      else if (engine.now >= deadline)
        throw new StoreError("timeout reading the retained messages");
    }
    return true;
  }

  #entryOf(subject: Latin1, seq: number, message: RetainedMessage, expires: number): RetainedEntry {
    const { header, payload } = message;
    const flags = Number.parseInt(headerValue(header, "Nmqtt-RFlags").replace("-", ""), 16);
    const isOwn = headerValue(header, "Nmqtt-ROrigin") === this.#store.rules.origin;
    const isCleared = payload.length === 0;
    return {
      subject,
      qos: Math.min(2, (flags >> 1) & 3),
      seq,
      author: isOwn ? detached(latin1ToUtf8(headerValue(header, "Nmqtt-RSource") as Latin1)) : "",
      isCleared,
      expires: isCleared ? 0 : expires,
      cached: isCleared ? null : { header: deliveredHeader(header), payload },
      generation: this.#generation,
    };
  }

  #put(entry: RetainedEntry, replaced: RetainedEntry | undefined): void {
    if (replaced !== undefined) this.#markers.delete(replaced);
    this.#entries.set(entry);
    if (entry.expires > 0) this.#checkExpiryLater();
    if (!entry.isCleared) return;
    const due = this.#store.context.engine.now + MARKER_LIFETIME;
    this.#markers.set(entry, due);
    if (this.#markerTimer.at === 0) this.#markerTimer.set(due);
  }

  #checkExpiryLater(): void {
    const timer = this.#expiryTimer;
    if (timer.at === 0) timer.set(this.#store.context.engine.now + EXPIRY_INTERVAL);
  }

  /** The stream removes an expired message without telling its consumers. */
  #removeExpired(): Task {
    return this.#each((entry) => {
      if (entry.expires <= 0) return;
      if (this.#store.context.encoder.secondsLeft(entry.expires) === 0) this.#remove(entry);
      else this.#checkExpiryLater();
    });
  }

  /** Goes back to the earlier message after a failed write. The next `follow` has the last word. */
  #undo(
    entry: RetainedEntry,
    earlier: RetainedEntry | undefined,
    message: RetainedMessage | null,
  ): void {
    this.#store.isOpen = false;
    if (this.#entries.get(entry.subject) !== entry) return;
    this.#remove(entry);
    if (earlier === undefined || earlier.seq === 0 || earlier.isCleared) return;
    earlier.cached = message;
    this.#entries.set(earlier);
  }

  #remove(entry: RetainedEntry): void {
    this.#entries.remove(entry);
    this.#markers.delete(entry);
  }

  /** Deletes the records that cleared a topic, up to their own sequence only. */
  #sweep(now: Millis): void {
    let left = SWEEP_BATCH;
    for (const [entry, due] of this.#markers) {
      if (due > now || left-- === 0) return this.#markerTimer.set(Math.max(due, now + SWEEP_PAUSE));
      this.#remove(entry);
      if (entry.seq === Infinity || entry.generation === Infinity) continue;
      const { subject, seq } = entry;
      const filter = RETAINED.prefix + latin1ToUtf8(subject);
      if (isAddressable(subject))
        this.#store.callLater(`STREAM.PURGE.${RETAINED.name}`, { filter, seq: seq + 1 });
      else this.#store.callLater(`STREAM.MSG.DELETE.${RETAINED.name}`, { seq, no_erase: true });
    }
  }

  /** nats-server deletes a clearing record at once, and announces the message that it cleared. */
  #deletedElsewhere(source: Link | null, m: Message): number {
    const text = latin1(m.bytes, m.payloadStart + m.headerLength, m.payloadStart + m.size);
    if (source?.kind.isServer !== true) return 1;
    const { subject = "", seq } = answerOf(text);
    const entry = this.#entries.get(utf8ToLatin1(subject));
    if (entry !== undefined && entry.seq === seq) this.#remove(entry);
    return 1;
  }
}
