/**
 * HOT PATH. Keeps a front from passing the devices' backlogs on faster than the stream stores them.
 *
 * nats-server reads a route at once, and queues the messages in front of the stream, so the route
 * shows no backlog. If that queue delays the answers by seconds, the spools send their batches again,
 * and it grows further. The front therefore lets the backlogs wait on its links, where no timeout runs:
 *
 * 1. It numbers the messages of fast batches from its leaf links. A stream works in order, so the
 *    answer to one message shows that all earlier ones are done.
 * 2. Each answer sets how many messages may be unanswered: as many as the stream takes in `TARGET_DELAY`.
 * 3. A link that sends more is paused. The paused links continue in turn. The size of a turn follows
 *    the measured speed, so that each link has one within `ROUND`.
 * 4. If no answer comes, `MIN_WINDOW` more messages pass each second.
 *
 * A link that sends no batch is never paused.
 */
import {
  type Engine,
  hashBytes,
  isOpen,
  latin1Bytes,
  type Link,
  type Message,
  type Millis,
  type Timer,
} from "../../core/index.ts";

/** A spool waits 3 s for an answer. */
const TARGET_DELAY: Millis = 500;
/** A stream may answer only one message in 500. */
const MIN_WINDOW = 1000;
/** By default, nats-server queues 100,000 messages for a stream, from all fronts together. */
const MAX_WINDOW = 10_000;
/** The time for all turns together. A fleet's stream forgets an open batch after a minute without a message. */
const ROUND: Millis = 20_000;
/** The speed is averaged over about this time. */
const SPEED_TIME: Millis = 2000;
/** The weight of one turn. Each turn has a fixed cost, so one below the minimum would only lower the speed. */
const [MIN_TURN, MAX_TURN] = [8, 250];
const CROWD = 32;
const SILENCE: Millis = 1000;
const CHECK_INTERVAL: Millis = 100;
/** A power of two. A message whose slot is taken again needs no answer, because a later answer covers it. */
const SLOTS = 32_768;

const BATCH_SUFFIX = latin1Bytes(".$FI");
/** The stream answers the first message of an open batch before it has stored anything. */
const START_SUFFIX = latin1Bytes(".0.$FI");

/** A message weighs 1, plus 1 for each KiB, because a stream takes longer for a large one. */
const weightOf = ({ size }: Message): number => 1 + (size >> 10);

function replyEndsWith({ bytes, replyStart, replyEnd }: Message, suffix: Uint8Array): boolean {
  const start = replyEnd - suffix.length;
  if (start < replyStart) return false;
  for (let i = 0; i < suffix.length; i++) if (bytes[start + i] !== suffix[i]) return false;
  return true;
}

export class BatchWindow {
  readonly #engine: Engine;
  readonly #timer: Timer;
  /** By the hash of a message's reply subject: that hash, its number, its time, and the unanswered messages at that time. */
  readonly #hashes = new Int32Array(SLOTS);
  readonly #numbers = new Float64Array(SLOTS);
  readonly #times = new Float64Array(SLOTS);
  readonly #queues = new Float64Array(SLOTS);
  /** The paused links, in the order of their turns. */
  readonly #paused = new Set<Link>();
  /** The links whose turn is given, and whose input still waits for this server. */
  readonly #resumed = new Set<Link>();
  /** The weight that a link has left of its turn. */
  readonly #turns = new WeakMap<Link, number>();
  #turn = MAX_TURN;
  /** The weight that passes in a millisecond, as an exponential average. */
  #speed = 0;
  #speedAt: Millis = 0;
  #sent = 0;
  #answered = 0;
  /** The number up to which messages may pass. */
  #limit = MIN_WINDOW;
  #limitAt: Millis = 0;

  constructor(engine: Engine) {
    this.#engine = engine;
    this.#timer = engine.scheduler.timers.create("batch window", () => this.#check());
    engine.hooks.fromPeer = (link, m) => this.#see(link, m);
  }

  get pausedLinks(): number {
    return this.#paused.size;
  }

  /** Whether so many links are paused that further logins would only lengthen their wait. */
  get isCrowded(): boolean {
    return this.#paused.size > CROWD;
  }

  stop(): void {
    this.#engine.hooks.fromPeer = null;
    this.#timer.cancel();
    for (const link of this.#paused) this.#engine.output.stalls.proceed(link);
  }

  get #hasRoom(): boolean {
    return this.#sent + this.#resumed.size * this.#turn < this.#limit;
  }

  get #currentSpeed(): number {
    return this.#speed * Math.exp((this.#speedAt - this.#engine.now) / SPEED_TIME);
  }

  #see(link: Link, m: Message): void {
    if (m.replyEnd === 0) this.#seeAnswer(m);
    else if (link.leaf?.solicited === false && replyEndsWith(m, BATCH_SUFFIX)) this.#count(link, m);
  }

  #seeAnswer({ hash }: Message): void {
    const slot = hash & (SLOTS - 1);
    const number = this.#numbers[slot] ?? 0;
    if (this.#hashes[slot] !== (hash | 0) || number <= this.#answered) return;
    const { now } = this.#engine;
    const delay = Math.max(1, now - (this.#times[slot] ?? 0));
    const window = ((this.#queues[slot] ?? 0) * TARGET_DELAY) / delay;
    this.#answered = number;
    this.#limit = number + Math.min(MAX_WINDOW, Math.max(MIN_WINDOW, window));
    this.#limitAt = now;
    if (this.#paused.size + this.#resumed.size > 0) this.#reclaimTurns();
  }

  #count(link: Link, m: Message): void {
    const engine = this.#engine;
    const weight = weightOf(m);
    this.#sent++;
    this.#speed = this.#currentSpeed + weight / SPEED_TIME;
    this.#speedAt = engine.now;
    if (!replyEndsWith(m, START_SUFFIX)) {
      const hash = hashBytes(engine.accounts.hashKey, m.bytes, m.replyStart, m.replyEnd);
      const slot = hash & (SLOTS - 1);
      this.#hashes[slot] = hash;
      this.#numbers[slot] = this.#sent;
      this.#times[slot] = engine.now;
      this.#queues[slot] = this.#sent - this.#answered;
    }
    if (this.#paused.size === 0 && this.#hasRoom) return;
    const left = (this.#turns.get(link) ?? 0) - weight;
    this.#turns.set(link, left);
    // The last input of a lost link must not delay the device's next link.
    if (left > 0 || link.shutdown.transport !== "open") return;
    this.#resumed.delete(link);
    this.#giveTurns();
    if (this.#paused.size > 0 || !this.#hasRoom) this.#pause(link);
  }

  #pause(link: Link): void {
    const { now, output } = this.#engine;
    this.#paused.add(link);
    output.stalls.detain(link);
    if (this.#timer.at > 0) return;
    this.#limitAt = now;
    this.#timer.set(now + CHECK_INTERVAL);
  }

  /**
   * Frees the room of the turns that links have not used up. The end of another link's turn is too
   * early for that, because several links resume before their sockets are read.
   */
  #reclaimTurns(): void {
    for (const link of this.#resumed) {
      if (this.#engine.scheduler.deferredInput.has(link)) break;
      this.#resumed.delete(link);
    }
    this.#giveTurns();
  }

  #giveTurns(): void {
    const share = (this.#currentSpeed * ROUND) / Math.max(1, this.#paused.size);
    this.#turn = Math.min(MAX_TURN, Math.max(MIN_TURN, share));
    for (const link of this.#paused) {
      if (!this.#hasRoom) return;
      this.#paused.delete(link);
      this.#resumed.add(link);
      this.#turns.set(link, this.#turn);
      this.#engine.output.stalls.proceed(link);
    }
  }

  #check(): void {
    const { now } = this.#engine;
    // The core has already ended their pauses. Their turns would delay the others, and new logins.
    for (const link of this.#paused)
      if (!isOpen(link) || link.shutdown.isDisconnected) this.#paused.delete(link);
    if (now - this.#limitAt >= SILENCE) {
      this.#limit = this.#sent + MIN_WINDOW;
      this.#limitAt = now;
      this.#resumed.clear();
    }
    this.#reclaimTurns();
    if (this.#paused.size > 0) this.#timer.set(now + CHECK_INTERVAL);
  }
}
