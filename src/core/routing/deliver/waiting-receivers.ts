/**
 * Receiver lists of messages that a job delivers in steps. Messages to the same receivers share one
 * list. A list keeps removed subscriptions alive, so it is charged for their memory.
 */
import type { Task } from "../../contract/task.ts";
import { KIND_CLIENT } from "../../model/link/kinds.ts";
import type { MessageTrace } from "../../model/message-trace.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import { MemoryBudget } from "../../contract/memory-budget.ts";
import type { OutputHost } from "../../runtime/host.ts";

/** The default of `max_waiting_messages`, as a fraction of `max_subscription_memory`. */
const DEFAULT_PART = 1 / 4;

/** The link that finally gets the message, in this account or in an importing one. */
export function receiverOf(sub: Subscription): Link {
  return (sub.receiver?.target ?? sub).link;
}

export class Receivers {
  /**
   * The receivers served immediately: servers, which get only one copy, and services, which need to
   * know the requester.
   */
  readonly now: Subscription[] = [];
  readonly later: Subscription[] = [];
  readonly key: object;
  readonly bytes: number;
  /** The number of messages that wait for this list. */
  messages = 0;
  /**
   * Their jobs, run one at a time: a started job holds more memory, and a flood of messages must
   * get no more time than a single one.
   */
  readonly jobQueue: Task[] = [];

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
