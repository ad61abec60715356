/**
 * HOT PATH. `frond.sync_delay`: the live readings of spools share one sync in each interval. A spool
 * sends on without their acknowledgements, so the wait slows no sender. Any other publish commits at
 * once, and takes the waiting readings along. Until then, consumers do not see them.
 */
import { latin1Bytes, type Millis } from "../../../core/index.ts";
import type { Inbound, Timer } from "../../base/host.ts";
import type { StreamContext } from "../context.ts";

/**
 * A link that sends this much in one interval has a backlog. A message weighs 1, plus 1 for each KiB.
 * A spool's window has the same unit, and starts with this size after a refusal.
 */
const BACKLOG_WEIGHT = 32;
/** A sync costs little beside this many bytes. */
const MAX_HELD_BYTES = 256 * 1024;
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
  /** The readings from this sequence on wait for the end of the interval. Infinite if none does. */
  heldFrom = Infinity;
  readonly #stream: StreamContext;
  readonly #commit: () => void;
  readonly #timer: Timer;
  readonly #paces = new WeakMap<object, Pace>();
  readonly #waiters: (() => void)[] = [];
  #isInInterval = false;
  #hasReadings = false;

  constructor(stream: StreamContext, commit: () => void) {
    this.#stream = stream;
    this.#commit = commit;
    this.#timer = stream.host.timer(() => this.#endInterval());
  }

  /** Whether the store writes only at a commit. Expiry would otherwise cause syncs of its own. */
  get holdsWrites(): boolean {
    return this.#isInInterval;
  }

  /** Whether a message that is about to be stored waits. `waiting` counts the unsent responses. */
  takes(message: Inbound, waiting: number): boolean {
    const { options, config, store } = this.#stream;
    if (options.syncDelay === 0 || !options.syncsFirst) return false;
    if (config.storage !== "file" || config.persist_mode === "async" || config.no_ack) return false;
    if (!this.#isLiveReading(message, options.syncDelay)) return false;
    // The first reading after a pause is synced at once, so a small fleet has no delay.
    if (!this.#isInInterval) {
      this.#isInInterval = true;
      this.#timer.set(options.syncDelay);
      return false;
    }
    this.#hasReadings = true;
    const maxBytes = Math.min(MAX_HELD_BYTES, options.maxBufferedSize * BUFFER_PART);
    if (store.pendingBytes >= maxBytes || waiting >= options.maxBufferedMsgs * BUFFER_PART)
      return false;
    if (this.heldFrom === Infinity) this.heldFrom = store.lastSeq + 1;
    store.holdWrites();
    return true;
  }

  /** Commits the waiting readings now. */
  flush(): void {
    if (this.heldFrom < Infinity) this.#commit();
  }

  /** Calls back when the next commit has ended. `heldFrom` must be finite. */
  afterCommit(done: () => void): void {
    this.#waiters.push(done);
  }

  commitEnded(): void {
    while (this.#waiters.length > 0) this.#waiters.pop()?.();
  }

  stop(): void {
    this.#hasReadings = false;
    this.#timer.clear();
    this.#endInterval();
  }

  #endInterval(): void {
    const { options, store } = this.#stream;
    const goesOn = this.#hasReadings;
    this.#hasReadings = false;
    this.#commit();
    if (goesOn) return this.#timer.set(options.syncDelay);
    // This ends the hold that the commit has renewed.
    if (this.#isInInterval) store.flush();
    this.#isInInterval = false;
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
 * awaits the answer have the longer forms in `leaf/spool/inbox.ts`.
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
