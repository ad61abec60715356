/**
 * An account's retained messages. They are stored in `$MQTT_rmsgs` in nats-server's format. Each
 * server follows that stream, and keeps an index and a limited cache of the messages in memory.
 */
import { StoreError } from "../errors.ts";
import {
  copyOf,
  latin1,
  type Latin1,
  latin1ToUtf8,
  type Link,
  type Message,
  type Millis,
  type Origin,
  type Procedure,
  type Timer,
  utf8ToLatin1,
  waitFor,
} from "../../core/index.ts";
import { Range } from "../messages/frames.ts";
import { headerBlock, headerValue } from "../messages/headers.ts";
import type { Publication } from "../messages/publisher.ts";
import { topicOfSubject } from "../messages/topic.ts";
import { deliveryInfo, Feed, type FeedReader } from "./feed.ts";
import { objectOf } from "./json.ts";
import {
  answerOf,
  DISK_CHECK_INTERVAL,
  NANOS_PER_MILLI,
  RETAINED,
  type Store,
  type Waiter,
} from "./store.ts";
import { SubjectTree } from "./subject-tree.ts";

/** The messages that one account keeps in memory. Others are read from the stream when needed. */
const MAX_CACHED_BYTES = 32 * 1024 * 1024;
/** A record that clears a topic is kept this long, so that all servers see it. */
const MARKER_LIFETIME: Millis = 60_000;
const FOLLOWER_LIFETIME: Millis = 300_000;
const FOLLOWER_WINDOW = 256;

export interface RetainedMessage {
  readonly header: string;
  readonly payload: Uint8Array;
}

export interface RetainedEntry {
  readonly subject: Latin1;
  readonly qos: number;
  /** Infinity while this server's write is not confirmed. */
  seq: number;
  /** The user that published it here, or "". */
  readonly author: string;
  readonly isCleared: boolean;
  cached: RetainedMessage | null;
  /** The number of the feed that last delivered it. Infinity if it is in memory only. */
  generation: number;
}

const sizeOf = (message: RetainedMessage | null): number =>
  message === null ? 0 : message.header.length + message.payload.length;

export class RetainedMessages implements FeedReader {
  readonly isReading = true;
  readonly #store: Store;
  readonly #entries = new SubjectTree<RetainedEntry>();
  readonly #markers = new Map<RetainedEntry, Millis>();
  readonly #markerTimer: Timer;
  #cachedBytes = 0;
  #feed: Feed | null = null;
  #generation = 0;
  #taken = 0;
  #lastSeq = 0;
  #isCaughtUp = false;
  #onProgress: (() => void) | null = null;

  constructor(store: Store) {
    const { engine } = store.context;
    this.#store = store;
    this.#markerTimer = engine.scheduler.timers.create("MQTT markers", (now) => this.#sweep(now));
    store.listen("$MQTT.JSA.*.RD", (source, m) => this.#deletedElsewhere(source, m));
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
    for (const entry of this.#entries.match(">"))
      if (entry.generation < generation && entry.seq !== Infinity) this.#remove(entry);
  }

  take(m: Message): void {
    const { seq, subjectStart, pending } = deliveryInfo;
    const subject = latin1(m.bytes, subjectStart, m.replyEnd);
    const known = this.#entries.get(subject);
    const isCurrent = (known?.generation ?? 0) >= this.#generation || known?.seq === Infinity;
    if (known === undefined || !isCurrent || known.seq < seq) {
      const start = m.payloadStart + m.headerLength;
      const header = latin1(m.bytes, m.payloadStart, start);
      const payload = copyOf(m.bytes, start, m.payloadStart + m.size);
      if (!this.#store.rules.deniesImport(subject, header))
        this.#put(subject, seq, { header, payload });
    }
    this.#lastSeq = seq;
    this.#taken++;
    if (pending > 0) return;
    this.#isCaughtUp = true;
    this.#onProgress?.();
  }

  /** The messages on the subjects that a pattern matches. */
  match(pattern: string): RetainedEntry[] {
    return this.#entries.match(pattern).filter(({ isCleared }) => !isCleared);
  }

  *read({ cached, subject }: RetainedEntry): Procedure<RetainedMessage | null> {
    if (cached !== null) return cached;
    const stored = yield* this.#store.load(RETAINED, RETAINED.prefix + subject);
    return stored === null || this.#store.rules.deniesImport(subject, stored.header)
      ? null
      : stored;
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
    const flags = `${payload.length === 0 ? "-" : ""}${qos * 2 + 1}`;
    const source = author === "" || /[\r\n]/.test(author) ? "" : utf8ToLatin1(author);
    const header = headerBlock(
      `Nmqtt-RTopic:${topicOfSubject(subject) ?? ""}\r\nNmqtt-RFlags:${flags}\r\n` +
        `Nmqtt-ROrigin:${this.#store.rules.origin}\r\n${source && `Nmqtt-RSource:${source}\r\n`}${lines}`,
    );
    const earlier = this.#entries.get(subject);
    const entry = this.#put(subject, Infinity, { header, payload: payload.copy() });
    if (this.#store.rules.deniesExport(this.#store.context.frames)) {
      // It stays until a later message replaces it, if the cache has room for it.
      entry.seq = this.#lastSeq;
      entry.generation = Infinity;
      if (entry.cached === null && !entry.isCleared) this.#remove(entry);
      return;
    }
    this.#store.saveShared(origin, RETAINED, header, payload, expires, {
      expect: () => waiter.expect(),
      answered: (error, text) => {
        entry.seq = error === null ? (answerOf(text).seq ?? 0) : 0;
        if (error !== null) this.#undo(entry, earlier);
        waiter.answered(error, text);
      },
    });
  }

  /** Clears the messages from this server whose author may no longer publish them. */
  revoke(mayPublish: (author: string, subject: Latin1) => boolean, waiter: Waiter): void {
    for (const { author, subject } of this.match(">")) {
      if (author === "" || mayPublish(author, subject)) continue;
      this.#store.context.frames.setSubject(subject);
      this.save(this.#store.origin, { qos: 0, author: "", lines: "" }, new Range(), 0, waiter);
    }
  }

  /**
   * Waits for the last stored message, for as long as messages keep coming. Returns false if a full
   * disk holds the rest back. The feed delivers those when they are written.
   */
  *#catchUp(): Procedure<boolean> {
    const { engine, host } = this.#store.context;
    let deadline = engine.now + host.settings.jsApiTimeout;
    const timer = engine.scheduler.timers.create("MQTT retained", () => this.#onProgress?.());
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

  #put(subject: Latin1, seq: number, message: RetainedMessage): RetainedEntry {
    const { header, payload } = message;
    const known = this.#entries.get(subject);
    if (known !== undefined) this.#remove(known);
    const flags = Number.parseInt(headerValue(header, "Nmqtt-RFlags").replace("-", ""), 16);
    const isOwn = headerValue(header, "Nmqtt-ROrigin") === this.#store.rules.origin;
    const isCleared = payload.length === 0;
    const fits = !isCleared && this.#cachedBytes + sizeOf(message) <= MAX_CACHED_BYTES;
    const entry = {
      subject,
      qos: Math.min(2, (flags >> 1) & 3),
      seq,
      author: isOwn ? latin1ToUtf8(headerValue(header, "Nmqtt-RSource") as Latin1) : "",
      isCleared,
      cached: fits ? message : null,
      generation: this.#generation,
    };
    this.#entries.set(subject, entry);
    this.#cachedBytes += sizeOf(entry.cached);
    if (isCleared) {
      const due = this.#store.context.engine.now + MARKER_LIFETIME;
      this.#markers.set(entry, due);
      if (this.#markerTimer.at === 0) this.#markerTimer.set(due);
    }
    return entry;
  }

  /** Goes back to the earlier message after a failed write. The next `follow` has the last word. */
  #undo(entry: RetainedEntry, earlier: RetainedEntry | undefined): void {
    this.#store.isOpen = false;
    if (this.#entries.get(entry.subject) !== entry) return;
    this.#remove(entry);
    if (earlier === undefined || earlier.seq === 0 || earlier.isCleared) return;
    this.#entries.set(earlier.subject, earlier);
    this.#cachedBytes += sizeOf(earlier.cached);
  }

  #remove(entry: RetainedEntry): void {
    if (this.#entries.get(entry.subject) !== entry) return;
    this.#entries.delete(entry.subject);
    this.#markers.delete(entry);
    this.#cachedBytes -= sizeOf(entry.cached);
  }

  /** Deletes the records that cleared a topic, up to their own sequence only. */
  #sweep(now: Millis): void {
    for (const [entry, due] of this.#markers) {
      if (due > now) return this.#markerTimer.set(due);
      this.#remove(entry);
      if (entry.seq === Infinity || entry.generation === Infinity) continue;
      const filter = RETAINED.prefix + latin1ToUtf8(entry.subject);
      this.#store.callLater(`STREAM.PURGE.${RETAINED.name}`, { filter, seq: entry.seq + 1 });
    }
  }

  /** nats-server deletes a clearing record at once, and announces the message that it cleared. */
  #deletedElsewhere(source: Link | null, m: Message): number {
    const text = latin1(m.bytes, m.payloadStart + m.headerLength, m.payloadStart + m.size);
    if (source?.kind.isServer !== true) return 1;
    const notice = objectOf(text);
    const entry = this.#entries.get(utf8ToLatin1(String(Reflect.get(notice, "subject"))));
    if (entry !== undefined && entry.seq === Reflect.get(notice, "seq")) this.#remove(entry);
    return 1;
  }
}
