/**
 * HOT PATH. `frond.sync_delay`: the live readings of spools share one sync in each interval. A spool
 * sends on without their acknowledgements, so the wait slows no sender. Any other publish is stored at
 * once, and takes the waiting readings along.
 *
 * The readings wait in front of the stream. No reader therefore sees them or forces their sync, and
 * they are stored in one run, which takes a fraction of the CPU time of storing each after a wake-up.
 */
import { latin1Bytes, type Millis } from "../../../core/index.ts";
import type { Handler, Inbound, MessageQueue, Timer } from "../../base/host.ts";
import type { StreamContext } from "../context.ts";

/**
 * A link that sends this much in one interval has a backlog. A message weighs 1, plus 1 for each KiB.
 * A spool's window has the same unit, and starts with this size after a refusal.
 */
const BACKLOG_WEIGHT = 32;
/** A sync costs little beside this many bytes. */
const MAX_QUEUED_BYTES = 256 * 1024;
/** The part of the stream's ingest limits that the wait may use. */
const BUFFER_PART = 1 / 4;
const INBOX = latin1Bytes("_INBOX");
const TOKEN_LENGTH = 10;
const [DOT, ZERO, NINE, TILDE] = [46, 48, 57, 126];

/** What a link has sent in the interval that began at `since`. */
interface Pace {
  since: Millis;
  weight: number;
  /** The previous interval had a backlog, whose end may arrive in this one. */
  followsBacklog: boolean;
}

export class SharedSync {
  /** While this is set, the store writes only at a commit. Expiry would otherwise cause its own syncs. */
  isInInterval = false;
  readonly #stream: StreamContext;
  readonly #store: Handler;
  readonly #timer: Timer;
  readonly #paces = new WeakMap<object, Pace>();
  /** The links whose readings wait, and the callbacks of `afterReadingsOf`. */
  #senders = new Set<object | null>();
  readonly #waiters: ((areStored: boolean) => void)[] = [];
  #queue: MessageQueue | null = null;
  #hasReadings = false;

  /** `store` gets the readings when their wait has ended. */
  constructor(stream: StreamContext, store: Handler) {
    this.#stream = stream;
    this.#store = store;
    this.#timer = stream.host.timer(() => this.#endInterval());
  }

  /** Whether the message waits. If not, the earlier ones have been stored, so the order stays. */
  takes(message: Inbound): boolean {
    const { options, bus, store } = this.#stream;
    if (options.syncDelay === 0 || !this.#mayWait(message)) {
      this.drain();
      return false;
    }
    // The first reading after a pause is synced at once, so a small fleet has no delay.
    if (!this.isInInterval) {
      this.isInInterval = true;
      this.#timer.set(options.syncDelay);
      return false;
    }
    this.#hasReadings = true;
    const queue = (this.#queue ??= bus.queue(this.#store));
    queue.add(message);
    this.#senders.add(bus.leafSender());
    const maxBytes = Math.min(MAX_QUEUED_BYTES, options.maxBufferedSize * BUFFER_PART);
    if (queue.bytes >= maxBytes || queue.length >= options.maxBufferedMsgs * BUFFER_PART)
      this.drain();
    else if (queue.length === 1) store.holdWrites();
    return true;
  }

  /** Stores the waiting readings now. */
  drain(): void {
    if (this.#queue === null || this.#queue.length === 0) return;
    this.#queue.drain();
    this.#release(true);
  }

  /** Calls back when the link has no waiting reading. Ending the wait for it would cost a sync for each PING of each device. */
  afterReadingsOf(link: object, done: (areStored: boolean) => void): void {
    if (this.#senders.has(link)) this.#waiters.push(done);
    else done(true);
  }

  /** Readings that still wait get no response, so their spools keep them. */
  stop(): void {
    this.#timer.clear();
    this.#queue = null;
    if (this.isInInterval) this.#stream.store.flush();
    this.isInInterval = false;
    this.#release(false);
  }

  #release(areStored: boolean): void {
    this.#senders = new Set();
    if (this.#waiters.length > 0) for (const done of this.#waiters.splice(0)) done(areStored);
  }

  #endInterval(): void {
    if (!this.#hasReadings) return this.stop();
    this.#hasReadings = false;
    this.#timer.set(this.#stream.options.syncDelay);
    this.drain();
  }

  #mayWait(message: Inbound): boolean {
    const { options, config } = this.#stream;
    const isSynced =
      options.syncsFirst && config.storage === "file" && config.persist_mode !== "async";
    if (!isSynced || config.no_ack || message.traced !== undefined) return false;
    return this.#isLiveReading(message, options.syncDelay);
  }

  #isLiveReading(message: Inbound, interval: Millis): boolean {
    const { bus, host } = this.#stream;
    const link = bus.leafSender();
    if (link === null) return false;
    const now = host.now();
    let pace = this.#paces.get(link);
    if (pace === undefined) {
      // A new link starts with what its spool has kept.
      pace = { since: now, weight: BACKLOG_WEIGHT, followsBacklog: false };
      this.#paces.set(link, pace);
    } else if (now - pace.since >= interval) {
      pace.followsBacklog = pace.weight >= BACKLOG_WEIGHT && now - pace.since < 2 * interval;
      pace.since = now;
      pace.weight = 0;
    }
    pace.weight += hasPlainSpoolReply(message) ? 1 + (message.size >> 10) : BACKLOG_WEIGHT;
    return pace.weight < BACKLOG_WEIGHT && !pace.followsBacklog;
  }
}

/**
 * Whether the reply subject is `_INBOX….~<token>.<seq>`. Retries, batches and messages whose publisher
 * awaits the answer have the longer forms in `runtime/spool/inbox.ts`.
 */
function hasPlainSpoolReply({ bytes, replyStart, replyEnd }: Inbound): boolean {
  let at = replyStart;
  for (let i = 0; i < INBOX.length; i++)
    if (at === replyEnd || bytes[at++] !== INBOX[i]) return false;
  while (at < replyEnd && bytes[at] !== TILDE) at++;
  const seqStart = at + TOKEN_LENGTH + 2;
  if (seqStart >= replyEnd || bytes[at - 1] !== DOT || bytes[seqStart - 1] !== DOT) return false;
  for (at = seqStart; at < replyEnd; at++)
    if ((bytes[at] as number) < ZERO || (bytes[at] as number) > NINE) return false;
  return true;
}
