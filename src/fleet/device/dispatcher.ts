/**
 * Decides which waiting command is handed over next. Each subject has one attempt at a time, unless
 * the handler of a plain command runs for long. A connection gets no command before it has read the
 * last, so a program that leaves takes no second.
 */
import {
  type Account,
  formatDuration,
  type IntakePort,
  isReader,
  type Latin1,
  type Link,
  type Millis,
  readerOf,
  type Subscription,
  type Timer,
} from "../../core/index.ts";
import { Answers } from "./answers.ts";
import { Attempt, type Outcome, USUAL_ATTEMPTS } from "./attempt.ts";
import { resultOf } from "./headers.ts";
import type { Command, CommandQueue } from "./queue.ts";
import { cannotAnswer, isHandler, subscribersOf } from "./subscribers.ts";

/** With many waiting subjects, new subscriptions are looked at after this time for each subject. */
const PAUSE_PER_SUBJECT: Millis = 0.2;
const FEW_SUBJECTS = 100;
/** Each attempt is checked before every flush. */
const MAX_RUNNING = 256;
/** With this many attempts running, no command overtakes another, so that other subjects keep room. */
const MAX_RUNNING_TO_OVERTAKE = MAX_RUNNING / 2;
/** A command that keeps ending its program leaves it this long for others. Each attempt doubles it. */
const [MIN_HEAD_START, MAX_HEAD_START]: readonly [Millis, Millis] = [1000, 60_000];

export interface DispatcherOwner {
  readonly port: IntakePort;
  now(): Millis;
  /** Undefined until the account is loaded. */
  account(): Account | undefined;
  mayDeliver(subject: Latin1): boolean;
}

export class Dispatcher {
  /** While this is set, attempts are completed but none is begun. */
  isPaused = false;
  /** The waiting subjects that the owner does not allow. */
  readonly refused = new Set<Latin1>();
  readonly #owner: DispatcherOwner;
  readonly #queue: CommandQueue;
  readonly #answers: Answers;
  readonly #timer: Timer;
  readonly #running = new Map<Command, Attempt>();
  /** The subscribers of the waiting subjects, until the account gets a new subscription. */
  readonly #subscribers = new Map<Latin1, readonly Subscription[]>();
  /** The subjects whose last attempt has failed. `retry` clears it. */
  readonly #missed = new Set<Latin1>();
  /** When a failing command may next go to this subscription. */
  readonly #headStarts = new WeakMap<
    Command,
    { readonly sub: Subscription; readonly until: Millis }
  >();
  /** The links of all subscribers. It is complete after a pass over the whole queue. */
  readonly #readers = new Set<Link>();
  #areReadersKnown = false;
  #matched = { inserts: -1, at: -Infinity };
  #isDue = true;

  constructor(owner: DispatcherOwner, queue: CommandQueue) {
    this.#owner = owner;
    this.#queue = queue;
    this.#answers = new Answers(owner.port, queue);
    this.#timer = owner.port.timer(() => this.wake());
  }

  get isIdle(): boolean {
    return this.#running.size === 0;
  }

  /** A plain command that has failed several times, or whose handler does not finish. */
  get failing(): Command | undefined {
    const isOverdue = (command: Command): boolean =>
      command.request === null &&
      this.#owner.now() > (this.#running.get(command)?.deadlines.answer ?? Infinity);
    return [...this.#queue.attempts.keys()].find((one) => this.#isFailing(one) || isOverdue(one));
  }

  /** A request that waits although a client has subscribed to it, because that client cannot answer. */
  get unanswerable(): Command | undefined {
    return [...this.#queue.commands.values()].find(
      (one) =>
        this.#subscribers.get(one.subject)?.some(cannotAnswer) === true && !this.hasHandler(one),
    );
  }

  hasHandler(command: Command): boolean {
    const account = this.#owner.account();
    return account !== undefined && this.#handlerOf(account, command) !== undefined;
  }

  /** A command has arrived, or the hub has told its time. */
  wake(): void {
    this.#areReadersKnown = false;
    this.#isDue = true;
    this.#owner.port.requestFlush();
  }

  /** Discards the expired commands, and tries all others again. */
  retry(): void {
    this.#storeAnswers();
    for (const command of this.#queue.commands.values())
      if (!this.#running.has(command)) this.#queue.screen(command);
    this.#forgetSubscribers();
    const account = this.#owner.account();
    const mayBeAnswered = [...this.#queue.attempts.keys()].some(({ request }) => request !== null);
    if (account !== undefined && mayBeAnswered) this.#answers.listen(account);
  }

  /** Runs before each flush. */
  run(): void {
    if (this.#queue.commands.size === 0) return;
    const [account, now] = [this.#owner.account(), this.#owner.now()];
    if (account === undefined) return;
    this.#storeAnswers();
    const subjects = this.#subscribers.size;
    const pause = subjects > FEW_SUBJECTS ? subjects * PAUSE_PER_SUBJECT : 0;
    const { inserts } = account.sublist;
    if (inserts !== this.#matched.inserts && now >= this.#matched.at + pause) {
      this.#matched = { inserts, at: now };
      this.#forgetSubscribers();
    }
    for (const attempt of this.#running.values()) this.#advance(account, attempt, now);
    if (!this.#isDue || this.isPaused) return;
    this.#isDue = false;
    this.#dispatch(account, now);
  }

  close(): void {
    for (const attempt of this.#running.values()) {
      if (attempt.phase === "handedOver") attempt.end();
      else this.#end(attempt, "unread");
    }
    this.#answers.close();
    this.#timer.cancel();
  }

  #forgetSubscribers(): void {
    this.#subscribers.clear();
    this.#missed.clear();
    this.refused.clear();
    this.#readers.clear();
    this.wake();
  }

  #storeAnswers(): void {
    for (const [command, result] of this.#answers.received) {
      this.#answers.received.delete(command);
      this.#release(command);
      if (this.#queue.commands.has(command.seq)) this.#queue.finish(command, result, "delivered");
    }
  }

  #advance(account: Account, attempt: Attempt, now: Millis): void {
    const { command, phase } = attempt;
    if (phase === "storing") return;
    if (phase === "storeFailed" || (phase === "stored" && !this.#handOver(account, attempt, now)))
      return this.#end(attempt, "unread");
    const outcome = attempt.check(now, () => this.hasHandler(command));
    if (outcome !== null) return this.#end(attempt, outcome);
    const busyCount = attempt.busyLinks.length;
    this.#isDue ||= busyCount < attempt.busyCount;
    attempt.busyCount = busyCount;
    if (command.request !== null) this.#wakeAt(attempt.deadlines.answer);
    else if (now < attempt.successorAt) this.#wakeAt(attempt.successorAt);
  }

  /** The subscribers and the command's age may have changed while the attempt was being stored. */
  #handOver(account: Account, attempt: Attempt, now: Millis): boolean {
    const { command } = attempt;
    const subs = this.#choose(account, attempt, this.#busyLinks(attempt), now);
    if (subs.length === 0 || this.isPaused || this.#queue.clock.judge(command) !== "valid")
      return false;
    const content = this.#queue.read(command);
    if (content === null) return false;
    let reply = "";
    if (command.request !== null) {
      for (const sub of subs) this.#answers.listen(readerOf(sub).account);
      reply = this.#answers.subjectFor(command);
    }
    attempt.setDeadlines(now);
    attempt.handOver(this.#owner.port, account, subs, { ...content, reply });
    return true;
  }

  #end({ command, isInProcess }: Attempt, outcome: Outcome): void {
    const queue = this.#queue;
    this.#release(command);
    if (!queue.commands.has(command.seq)) return;
    if (outcome === "confirmed") return queue.confirm(command);
    if (outcome === "timeout") {
      const error = `no answer within ${formatDuration(Math.ceil(command.request?.timeout ?? 0))}`;
      return queue.finish(command, resultOf("timeout", error));
    }
    if (outcome === "unread") queue.countAttempt(command, -1, isInProcess);
    if (queue.screen(command) !== "removed") this.#missed.add(command.subject);
  }

  #release(command: Command): void {
    this.#running.get(command)?.end();
    this.#running.delete(command);
    this.#headStarts.delete(command);
    this.#isDue = true;
  }

  #dispatch(account: Account, now: Millis): void {
    const queue = this.#queue;
    let busy = this.#busyLinks();
    const isSaturated = (): boolean =>
      this.#running.size >= MAX_RUNNING ||
      (this.#areReadersKnown && [...this.#readers].every((link) => busy.has(link)));
    if (isSaturated()) return;
    for (const command of this.#candidates(account, now)) {
      const attempt = new Attempt(command, queue);
      const subs = this.#choose(account, attempt, busy, now);
      if (subs.length === 0 || queue.screen(command) !== "valid") continue;
      this.#begin(attempt, subs);
      busy = this.#busyLinks();
      if (isSaturated()) return;
    }
    this.#areReadersKnown = true;
  }

  /** The next command of each subject, oldest first. The failing ones come last, and take turns. */
  *#candidates(account: Account, now: Millis): Generator<Command> {
    const { commands, attempts, error, isFullOfResults } = this.#queue;
    const blocked = new Set(this.#missed);
    const failing: Command[] = [];
    const newest = new Map([...this.#running.values()].map((one) => [one.command.subject, one]));
    for (const command of commands.values()) {
      const { subject, request, seq } = command;
      const running = newest.get(subject);
      if (blocked.has(subject) || seq <= (running?.command.seq ?? 0)) continue;
      const isNext = running === undefined || this.#mayOvertake(command, running, now);
      const lacksRoom = request !== null && (error !== "" || isFullOfResults);
      if (this.hasHandler(command) && isNext && !lacksRoom) {
        if (this.#isFailing(command)) failing.push(command);
        else yield command;
      }
      if (commands.has(seq)) blocked.add(subject);
    }
    failing.sort((a, b) => (attempts.get(a) ?? 0) - (attempts.get(b) ?? 0));
    yield* failing.filter((command) => this.#isHeadStartOver(account, command, now));
  }

  #mayOvertake({ request }: Command, running: Attempt, now: Millis): boolean {
    return (
      request === null && now >= running.successorAt && this.#running.size < MAX_RUNNING_TO_OVERTAKE
    );
  }

  /** A plain command needs its count only against a crash of this process, and goes out even if the disk fails. */
  #begin(attempt: Attempt, subs: readonly Subscription[]): void {
    const [queue, { command }] = [this.#queue, attempt];
    attempt.links = subs.filter((sub) => isHandler(command, sub)).map((sub) => readerOf(sub).link);
    attempt.busyCount = attempt.links.length;
    this.#running.set(command, attempt);
    attempt.isInProcess = attempt.links.some(({ handlers }) => handlers !== null);
    queue.countAttempt(command, 1, attempt.isInProcess);
    const stored = (isStored: boolean): void =>
      this.#owner.port.defer(() => (attempt.phase = isStored ? "stored" : "storeFailed"));
    if (command.request === null) queue.write(() => stored(true));
    else queue.sync((error) => stored(error === null));
  }

  #busyLinks(without?: Attempt): Set<Link> {
    return new Set(
      [...this.#running.values()].flatMap((one) => (one === without ? [] : one.busyLinks)),
    );
  }

  /** The subscriptions that get the command, or none if no handler is free. */
  #choose(
    account: Account,
    attempt: Attempt,
    busy: ReadonlySet<Link>,
    now: Millis,
  ): Subscription[] {
    const { command } = attempt;
    const subs = this.#subscribersOf(account, command.subject);
    const avoided = new Set<Link>();
    const isFree = (sub: Subscription): boolean => {
      const { link } = readerOf(sub);
      return isHandler(command, sub) && !busy.has(link) && !avoided.has(link);
    };
    for (const other of this.#running.values()) {
      if (other === attempt) continue;
      if (!subs.some(isFree) || attempt.excludes(other)) return [];
      if (attempt.avoids(other, now)) for (const link of other.links) avoided.add(link);
    }
    if (!subs.some(isFree)) return [];
    // A queue group chooses among its free members, if it has any.
    const freeGroups = new Set(subs.filter(isFree).map((sub) => sub.queue));
    return subs.filter((sub) => sub.queue === "" || isFree(sub) || !freeGroups.has(sub.queue));
  }

  #isFailing(command: Command): boolean {
    const ended = (this.#queue.attempts.get(command) ?? 0) - Number(this.#running.has(command));
    return command.request === null && ended >= USUAL_ATTEMPTS;
  }

  /** A program that has just started needs time for its other subscriptions, and an embedded device for its link. */
  #isHeadStartOver(account: Account, command: Command, now: Millis): boolean {
    let start = this.#headStarts.get(command);
    if (start === undefined || start.sub.closed) {
      const doublings = (this.#queue.attempts.get(command) ?? 0) - USUAL_ATTEMPTS;
      const until = now + Math.min(MAX_HEAD_START, MIN_HEAD_START * 2 ** doublings);
      start = { sub: this.#handlerOf(account, command) as Subscription, until };
      this.#headStarts.set(command, start);
    }
    if (now < start.until) this.#wakeAt(start.until);
    return now >= start.until;
  }

  #wakeAt(time: Millis): void {
    if (time < (this.#timer.at || Infinity)) this.#timer.set(time);
  }

  #handlerOf(account: Account, command: Command): Subscription | undefined {
    return this.#subscribersOf(account, command.subject).find((sub) => isHandler(command, sub));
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
