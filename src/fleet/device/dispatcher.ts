/**
 * Decides which waiting command is handed over next. Each subject has one command under way at most,
 * and so does each connection, so that a program which leaves after one command takes no second.
 */
import type {
  Account,
  BaseEngine,
  FeaturePort,
  Latin1,
  Link,
  Millis,
  Subscription,
} from "../../core/index.ts";
import { Handover, readerOf, isReader, subscribersOf } from "./handover.ts";
import type { Command, CommandQueue } from "./queue.ts";

/** With many waiting subjects, new subscriptions are looked at after this time for each subject. */
const PAUSE_PER_SUBJECT: Millis = 0.2;
const FEW_SUBJECTS = 100;

export interface DispatcherOwner {
  readonly engine: BaseEngine;
  readonly port: FeaturePort;
  /** Undefined until the account is loaded. */
  account(): Account | undefined;
  mayDeliver(subject: Latin1): boolean;
}

export class Dispatcher {
  /** While this is set, handovers are completed but none is begun. */
  isPaused = false;
  /** The waiting subjects that the owner does not allow. */
  readonly refused = new Set<Latin1>();
  readonly #owner: DispatcherOwner;
  readonly #queue: CommandQueue;
  readonly #underWay = new Map<Command, Handover>();
  /** The subscribers of the waiting subjects, until the account gets a new subscription. */
  readonly #subscribers = new Map<Latin1, readonly Subscription[]>();
  /** The subjects whose subscribers missed their last command. `retry` clears it. */
  readonly #missed = new Set<Latin1>();
  /** The links of all those subscribers. It is complete after a pass over the whole queue. */
  readonly #readers = new Set<Link>();
  #areReadersKnown = false;
  #inserts = -1;
  #matchedAt: Millis = -Infinity;
  #isDue = true;

  constructor(owner: DispatcherOwner, queue: CommandQueue) {
    this.#owner = owner;
    this.#queue = queue;
  }

  get isIdle(): boolean {
    return this.#underWay.size === 0;
  }

  /** A command has arrived, or the hub has told its time. */
  wake(): void {
    this.#areReadersKnown = false;
    this.#isDue = true;
  }

  /** Discards the expired commands, and tries all others again. */
  retry(): void {
    for (const command of this.#queue.commands)
      if (!this.#underWay.has(command)) this.#queue.judge(command);
    this.#forgetSubscribers();
  }

  /** Runs before each flush. */
  run(): void {
    if (this.#queue.commands.size === 0) return;
    for (const [command, handover] of this.#underWay) this.#complete(command, handover);
    const account = this.#owner.account();
    if (account === undefined || this.isPaused) return;
    const subjects = this.#subscribers.size;
    const pause = subjects > FEW_SUBJECTS ? subjects * PAUSE_PER_SUBJECT : 0;
    const { inserts } = account.sublist;
    if (inserts !== this.#inserts && this.#owner.engine.now >= this.#matchedAt + pause) {
      [this.#inserts, this.#matchedAt] = [inserts, this.#owner.engine.now];
      this.#forgetSubscribers();
    }
    if (!this.#isDue) return;
    this.#isDue = false;
    this.#dispatch(account);
  }

  #forgetSubscribers(): void {
    this.#subscribers.clear();
    this.#missed.clear();
    this.refused.clear();
    this.#readers.clear();
    this.wake();
  }

  /** Returns false if the command is still in the queue. */
  #complete(command: Command, handover: Handover): boolean {
    const state = handover.check();
    if (state === "sent") return false;
    this.#underWay.delete(command);
    this.#isDue = true;
    if (state === "read") this.#queue.remove(command, "delivered");
    else this.#missed.add(command.subject);
    return state === "read";
  }

  #dispatch(account: Account): void {
    const { engine, port } = this.#owner;
    const queue = this.#queue;
    const busy = new Set<Link>([...this.#underWay.values()].flatMap(({ links }) => links));
    const isFree = (sub: Subscription): boolean => isReader(sub) && !busy.has(readerOf(sub).link);
    const areAllBusy = (): boolean =>
      this.#areReadersKnown && [...this.#readers].every((link) => busy.has(link));
    if (areAllBusy()) return;
    const blocked = new Set(this.#missed);
    for (const command of queue.commands) {
      const { subject } = command;
      if (blocked.has(subject)) continue;
      blocked.add(subject);
      const subs = this.#subscribersOf(account, subject);
      if (this.#underWay.has(command) || !subs.some(isFree)) continue;
      const record = queue.judge(command) === "valid" ? queue.read(command) : null;
      if (record !== null) {
        // A queue group chooses among its free members, if it has any.
        const freeGroups = new Set(subs.filter(isFree).map((sub) => sub.queue));
        const chosen = subs.filter(
          (sub) => sub.queue === "" || isFree(sub) || !freeGroups.has(sub.queue),
        );
        const handover = new Handover(port, engine.output.pool, account, chosen, record);
        this.#underWay.set(command, handover);
        for (const link of handover.links) busy.add(link);
        // A subscriber that needs no PING gets one command in each task, so that others get a turn.
        if (this.#complete(command, handover)) return port.defer(() => {});
        if (areAllBusy()) return;
      }
      if (!queue.commands.has(command)) blocked.delete(subject);
    }
    this.#areReadersKnown = true;
  }

  #subscribersOf(account: Account, subject: Latin1): readonly Subscription[] {
    let subs = this.#subscribers.get(subject);
    if (subs !== undefined) return subs;
    if (!this.#owner.mayDeliver(subject)) this.refused.add(subject);
    subs = this.refused.has(subject) ? [] : subscribersOf(account, subject);
    for (const sub of subs.filter(isReader)) this.#readers.add(readerOf(sub).link);
    this.#subscribers.set(subject, subs);
    return subs;
  }
}
