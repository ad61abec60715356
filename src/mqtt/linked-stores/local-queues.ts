/**
 * Queues, in memory, the QoS 1 and 2 messages of disconnected sessions that the link to the store
 * denies. Only the sessions whose filters overlap such a denial have a queue. A queue
 * starts at a disconnect, so a session that has not connected since the server started has none.
 */
import {
  type Latin1,
  type MemoryShare,
  type Millis,
  Sublist,
  type Timer,
} from "../../core/index.ts";
import { StoreError } from "../errors.ts";
import type { Range } from "../messages/frames.ts";
import { type KeptMessage, keptSize } from "../messages/publish-encoder.ts";
import { ITEM_BYTES, refuse, type Store, type Waiter } from "../store/store.ts";

/** The most that one character of a pattern takes in the index. */
const BYTES_PER_CHARACTER = 64;

export interface LocalMessage {
  readonly message: KeptMessage;
  readonly qos: number;
  /** Its packet identifier if it has been sent, else 0. */
  readonly id: number;
}

interface Queue {
  readonly patterns: readonly Latin1[];
  readonly messages: LocalMessage[];
  readonly timer: Timer;
  bytes: number;
}

export class LocalQueues {
  readonly #store: Store;
  readonly #memory: MemoryShare;
  /** By session key. */
  readonly #queues = new Map<string, Queue>();
  readonly #index = new Sublist<Queue>();

  constructor(store: Store) {
    this.#store = store;
    this.#memory = store.memoryShare();
  }

  /** Starts a session's queue with its unacknowledged messages. */
  open(
    key: string,
    patterns: readonly Latin1[],
    unfinished: readonly LocalMessage[],
    lifetime: Millis,
  ): void {
    const { engine, port } = this.#store.context;
    const messages = [...unfinished, ...this.take(key)];
    const queue = { patterns, messages, timer: port.timer(() => this.discard(key)), bytes: 0 };
    if (lifetime < Infinity) queue.timer.set(engine.now + lifetime);
    for (const { message } of messages) queue.bytes += keptSize(message);
    for (const pattern of patterns) {
      this.#index.insert(pattern, queue);
      queue.bytes += ITEM_BYTES + BYTES_PER_CHARACTER * pattern.length;
    }
    this.#queues.set(key, queue);
    this.#memory.charge(queue.bytes);
    if (!this.#memory.admits(0)) this.discard(key);
  }

  /** Queues the message on the subject in `context.frames`. If it does not fit, the write fails. */
  add(qos: number, header: string, payload: Range, waiter: Waiter): void {
    const { engine, encoder, frames } = this.#store.context;
    const subject = frames.subjectText;
    const queues = new Set(this.#index.match(subject, []));
    if (queues.size === 0 || !encoder.loadRetained(subject, header, payload.copy())) return;
    const queued = { message: encoder.keep(), qos, id: 0 };
    const size = keptSize(queued.message);
    const isFull = [...queues].some(({ bytes }) => bytes + size > engine.options.maxPending / 2);
    if (isFull || !this.#memory.admits(size * queues.size))
      return refuse(waiter, "a disconnected session's queue for denied subjects is full");
    this.#memory.charge(size * queues.size);
    for (const queue of queues) {
      queue.messages.push(queued);
      queue.bytes += size;
    }
  }

  /** Ends a session's queue, and returns its messages. */
  take(key: string): readonly LocalMessage[] {
    const queue = this.#queues.get(key);
    if (queue === undefined) return [];
    this.#queues.delete(key);
    queue.timer.cancel();
    for (const pattern of queue.patterns) this.#index.remove(pattern, queue);
    this.#memory.release(queue.bytes);
    return queue.messages;
  }

  /** Ends the queue of a session that will not get its messages. */
  discard(key: string): void {
    const { length } = this.take(key);
    const text = `${length} messages on denied subjects were discarded for a disconnected session`;
    if (length > 0) this.#store.warn(new StoreError(text));
  }

  /** The server stops. */
  discardAll(): void {
    for (const key of this.#queues.keys()) this.discard(key);
  }
}
