/**
 * The receivers of messages that wait for their turns. Messages to the same receivers share one list. A list keeps its
 * subscriptions also once they have gone, so it weighs what they do.
 */
import type { Task } from "../../contract/task.ts";
import { KIND_CLIENT } from "../../model/link/kinds.ts";
import type { MessageTrace } from "../../model/message-trace.ts";
import type { Link, Subscription } from "../../model/link/link.ts";

/** Who gets the message in the end, in this account or in one that imports it. */
export function receiverOf(sub: Subscription): Link {
  return (sub.receiver?.target ?? sub).link;
}

export class Receivers {
  /** Another server gets one copy for all behind it, and a service must know who is asking: both get theirs at once. */
  readonly now: Subscription[] = [];
  readonly later: Subscription[] = [];
  readonly key: object;
  readonly bytes: number;
  /** The messages that wait for them. */
  messages = 0;
  /** They go one after the other: one that has begun holds more, and a flood gets no more turns than one message. */
  readonly line: Task[] = [];

  constructor(key: object, subs: readonly Subscription[]) {
    this.key = key;
    let bytes = 0;
    for (const sub of subs) {
      (receiverOf(sub).kind === KIND_CLIENT ? this.later : this.now).push(sub);
      bytes += (sub.receiver?.target ?? sub).bytes;
    }
    this.bytes = bytes;
  }
}

export class WaitingReceivers {
  #listBytes = 0;
  #messageBytes = 0;
  readonly #traces = new Map<MessageTrace, number>();
  readonly #lists = new Map<object, Receivers>();

  /** `key` stands for `subs`, which never change. */
  of(key: object, subs: () => readonly Subscription[]): Receivers {
    return this.#lists.get(key) ?? new Receivers(key, subs());
  }

  get bytes(): number {
    return this.#listBytes + this.#messageBytes;
  }

  /** Whether one more message of this size keeps the lists within `most` bytes, and the messages too. */
  hasRoom(list: Receivers, size: number, most: number): boolean {
    if (this.#messageBytes + size > most) return false;
    return list.messages > 0 || this.#listBytes + list.bytes <= most;
  }

  enter(list: Receivers, size: number): void {
    this.#messageBytes += size;
    if (list.messages++ > 0) return;
    this.#lists.set(list.key, list);
    this.#listBytes += list.bytes;
  }

  /** One delivery of a traced message is over. Returns whether the trace is complete; until it is, it counts as it is now. */
  ends(trace: MessageTrace): boolean {
    const isComplete = trace.end();
    const bytes = isComplete ? 0 : trace.bytes;
    this.#messageBytes += bytes - (this.#traces.get(trace) ?? 0);
    if (isComplete) this.#traces.delete(trace);
    else this.#traces.set(trace, bytes);
    return isComplete;
  }

  leave(list: Receivers, size: number): void {
    this.#messageBytes -= size;
    if (--list.messages > 0) return;
    this.#lists.delete(list.key);
    this.#listBytes -= list.bytes;
  }
}
