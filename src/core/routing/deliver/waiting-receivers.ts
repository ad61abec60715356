/**
 * The receivers of messages that wait for their turns. Messages to the same receivers share one list. A list keeps its
 * subscriptions also once they have gone, so it weighs what they do.
 */
import type { Task } from "../../contract/task.ts";
import { KIND_CLIENT } from "../../model/link/kinds.ts";
import type { MessageTrace } from "../../model/message-trace.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import { MemoryBudget } from "../../contract/memory-budget.ts";
import type { OutputHost } from "../../runtime/host.ts";

/** The default of `max_waiting_messages`, as a part of `max_subscription_memory`. */
const DEFAULT_PART = 1 / 4;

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

/** Enforces `max_waiting_messages`, once on the receiver lists and once on the messages. */
export class WaitingReceivers {
  readonly #listMemory: MemoryBudget;
  readonly #messageMemory: MemoryBudget<MessageTrace>;
  readonly #lists = new Map<object, Receivers>();

  constructor(host: OutputHost) {
    const limit = (): number =>
      host.options.maxWaitingMessages || host.limits.subscriptions.limit * DEFAULT_PART;
    const report = (account: string): void => host.limits.report("max_waiting_messages", account);
    this.#listMemory = new MemoryBudget(limit);
    this.#messageMemory = new MemoryBudget(limit, report);
  }

  /** `key` identifies `subs`, which never change. */
  of(key: object, subs: () => readonly Subscription[]): Receivers {
    return this.#lists.get(key) ?? new Receivers(key, subs());
  }

  get bytes(): number {
    return this.#listMemory.used + this.#messageMemory.used;
  }

  /** Whether one more message of this size may wait. If not, the limit is reported. */
  admits(list: Receivers, size: number, account: string): boolean {
    const listFits = list.messages > 0 || this.#listMemory.fits(list.bytes);
    if (listFits && this.#messageMemory.fits(size)) return true;
    this.#messageMemory.report(account);
    return false;
  }

  enter(list: Receivers, size: number): void {
    this.#messageMemory.charge(size);
    if (list.messages++ > 0) return;
    this.#lists.set(list.key, list);
    this.#listMemory.charge(list.bytes);
  }

  /** Ends one delivery of a traced message. Returns whether the trace is complete. */
  ends(trace: MessageTrace): boolean {
    const isComplete = trace.end();
    this.#messageMemory.setCharge(trace, isComplete ? 0 : trace.bytes);
    return isComplete;
  }

  leave(list: Receivers, size: number): void {
    this.#messageMemory.release(size);
    if (--list.messages > 0) return;
    this.#lists.delete(list.key);
    this.#listMemory.release(list.bytes);
  }
}
