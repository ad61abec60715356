/** JetStream's clock and timers, and the rule for when a received message is handled. */
import {
  type Engine,
  type FeaturePort,
  Message,
  type Millis,
  type Origin,
  type Timer as EngineTimer,
  type WallTime,
} from "../../core/index.ts";
import type { Inbound, Timer } from "../../jetstream/index.ts";
import { ForeignReplies } from "./foreign-replies.ts";
import { InboundQueue, type Recipient } from "./inbound-queue.ts";

/** The smallest step of a date; it keeps the messages of one batch in strict order. */
const DATE_STEP = 2 ** -12;
/** A deadline must lie after the current call to leave the network a turn. */
const MIN_DELAY = 0.001;
/** A link that adds a message to a larger inbound queue is paused. */
const MAX_QUEUED_BYTES = 4 * 1024 * 1024;
/** The queue has its own time slice, because the input that filled it may have used up the turn. */
const QUEUE_SLICE: Millis = 10;
const MESSAGES_PER_CHECK = 16;
const NO_MESSAGE = new Message();

/** Each consumer has several timers that may never be set, so the engine's is made on first use. */
class LazyTimer implements Timer {
  readonly #scheduler: HandlerScheduler;
  readonly #callback: () => void;
  #timer: EngineTimer | null = null;

  constructor(scheduler: HandlerScheduler, callback: () => void) {
    this.#scheduler = scheduler;
    this.#callback = callback;
  }

  get isSet(): boolean {
    return this.#timer !== null && this.#timer.at !== 0;
  }

  set(delay: Millis): void {
    this.#timer = this.#scheduler.arm(this.#timer, delay, this.#callback);
  }

  clear(): void {
    this.#timer?.cancel();
  }
}

export class HandlerScheduler {
  /** The origin of the message that is being handled. */
  sender: Origin | null = null;
  readonly inbound = new InboundQueue();
  readonly foreignReplies: ForeignReplies;
  readonly #engine: Engine;
  readonly #port: FeaturePort;
  readonly #clock: () => Millis;
  /** The arguments of `#handleReceived`, which would otherwise need a closure per message. */
  #recipient: Recipient | null = null;
  #received: Inbound | null = null;
  #isQueueDue = false;
  /** Resumes the links that wait for the queue to shrink. */
  readonly #paused: (() => void)[] = [];
  #datedAt: Millis = -1;
  #date = 0;

  constructor(engine: Engine, port: FeaturePort, clock: () => Millis) {
    this.#engine = engine;
    this.#port = port;
    this.#clock = clock;
    this.foreignReplies = new ForeignReplies(engine);
  }

  /** A batch of input shares the engine's time, which saves a system call per message. */
  now(): Millis {
    return this.#port.isInBatch ? this.#engine.now : this.#clock();
  }

  date(): WallTime {
    const now = this.now();
    this.#date = now === this.#datedAt ? this.#date + DATE_STEP : this.#engine.world.date(now);
    this.#datedAt = now;
    return this.#date as WallTime;
  }

  timer(callback: () => void): Timer {
    return new LazyTimer(this, callback);
  }

  /** Sets an engine timer, which it creates if `timer` is null. */
  arm(timer: EngineTimer | null, delay: Millis, callback: () => void): EngineTimer | null {
    if (this.#port.isStopped) return timer;
    timer ??= this.#port.timer(callback);
    timer.set(this.now() + Math.max(delay, MIN_DELAY));
    this.#port.requestFlush();
    return timer;
  }

  /**
   * HOT PATH. A message reached one of JetStream's subscriptions. It is copied if JetStream sent it,
   * or if it is in the middle of an import, which would drop an immediate answer as a loop.
   */
  receive(recipient: Recipient, received: Inbound, source: Origin | null): void {
    if (this.#port.isStopped) return;
    const m = this.foreignReplies.marked(source, received);
    if (this.#port.isRunning || this.inbound.length > 0 || this.#engine.router.rewriter.depth > 0) {
      this.inbound.add(recipient, m, source);
      const { current } = this.#engine.scheduler;
      if (current !== null && this.inbound.bytes > MAX_QUEUED_BYTES)
        this.#paused.push(this.#port.pause(current));
      return this.#handleQueueSoon();
    }
    this.#recipient = recipient;
    this.#received = m;
    this.sender = source;
    this.#port.run(this.#handleReceived);
    this.sender = this.#recipient = null;
  }

  /** Runs `task` when the messages that have been received so far are handled. */
  afterReceived(task: () => void): void {
    this.receive({ handle: task }, NO_MESSAGE, null);
  }

  readonly #handleReceived = (): void =>
    this.#recipient?.handle(this.#received as Inbound, this.sender);

  #handleQueueSoon(): void {
    if (this.#isQueueDue || this.inbound.length === 0) return;
    this.#isQueueDue = true;
    this.#port.defer(() => this.handleQueue(QUEUE_SLICE));
  }

  /** Handles the messages that are queued now, for `duration` at most. */
  handleQueue(duration: Millis): void {
    const { inbound } = this;
    const until = this.#clock() + duration;
    try {
      for (let left = inbound.length; left > 0; left--) {
        inbound.handleNext();
        if (left % MESSAGES_PER_CHECK === 0 && this.#clock() > until) break;
      }
    } finally {
      this.sender = null;
      this.#isQueueDue = false;
      inbound.compact();
      if (inbound.bytes <= MAX_QUEUED_BYTES) for (const resume of this.#paused.splice(0)) resume();
      this.#handleQueueSoon();
    }
  }
}
