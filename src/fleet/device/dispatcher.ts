/**
 * Decides which waiting command is handed over next. Each subject has one attempt at a time, unless
 * the handler of a plain command runs for long, or an unanswered request holds up one that needs no answer.
 * A connection gets no command before it has read the last, so a program that leaves takes no second.
 */
import {
  type Account,
  appendHeader,
  formatDuration,
  goQuote,
  type IntakePort,
  isOpen,
  type Latin1,
  type Link,
  type Millis,
  readerOf,
  removeHeader,
  type Subscription,
  type Timer,
} from "../../core/index.ts";
import { DEADLINE_HEADER } from "../contract/request.ts";
import { Answers } from "./answers.ts";
import { Attempt, type Outcome, USUAL_ATTEMPTS } from "./attempt.ts";
import { type Content, resultOf } from "./headers.ts";
import type { Command, CommandQueue, QueueHost } from "./queue.ts";
import { isHandler } from "./subscribers.ts";
import { WaitingCommands, type WaitingOwner } from "./waiting.ts";

/** With many waiting subjects, new subscriptions are looked at after this time for each subject. */
const PAUSE_PER_SUBJECT: Millis = 0.2;
const FEW_SUBJECTS = 100;
/** With many waiting commands, all are reviewed after this time for each command. */
const REVIEW_PER_COMMAND: Millis = 6;
/** A request without a TTL gets a deadline only if it is this close to the stream's `max_age`. */
const DEADLINE_TIME: Millis = 86_400_000;
const MAX_DATE = 253_402_300_799_000;
/** Each attempt is checked before every flush. */
const MAX_RUNNING = 256;
/** With this many attempts running, no command overtakes another, so that other subjects keep room. */
const MAX_RUNNING_TO_OVERTAKE = MAX_RUNNING / 2;
/** A command that keeps ending its program leaves it this long for others. Each attempt doubles it. */
const [MIN_HEAD_START, MAX_HEAD_START]: readonly [Millis, Millis] = [1000, 60_000];
/** The office cannot cancel a queued request, so a forgotten flag would otherwise block its subject. */
const REPLACED = "a later request with --no-answer has replaced it";
const OVERTAKEN = "its handler ended without an answer, after a later request had overtaken it";

export interface DispatcherOwner extends WaitingOwner, Pick<QueueHost, "date" | "log"> {
  readonly port: IntakePort;
  readonly name: string;
  /** Undefined until the account is loaded. */
  account(): Account | undefined;
  maxPayload(): number;
  /** Whether a link comes from this machine. */
  isLocal(link: Link): boolean;
}

export class Dispatcher {
  /** While this is set, attempts are completed but none is begun. */
  isPaused = false;
  /** Whether the server answers a command itself. The dispatcher ignores those. */
  isOfServer = (_command: Command): boolean => false;
  readonly waiting: WaitingCommands;
  readonly #owner: DispatcherOwner;
  readonly #queue: CommandQueue;
  readonly #answers: Answers;
  readonly #timer: Timer;
  readonly #running = new Map<Command, Attempt>();
  /** Why the last attempt of a command has ended. */
  readonly #causes = new WeakMap<Command, string>();
  /** The subjects whose last attempt has failed. `check` clears it. */
  readonly #missed = new Set<Latin1>();
  /** When a failing command may next go to this subscription. */
  readonly #headStarts = new WeakMap<
    Command,
    { readonly sub: Subscription; readonly until: Millis }
  >();
  #reviewedAt: Millis = -Infinity;
  #matched = { inserts: -1, at: -Infinity };
  #isDue = true;

  constructor(owner: DispatcherOwner, queue: CommandQueue) {
    this.#owner = owner;
    this.#queue = queue;
    this.waiting = new WaitingCommands(owner);
    this.#answers = new Answers(owner.port, queue);
    this.#timer = owner.port.timer(() => this.wake());
  }

  get isIdle(): boolean {
    return this.#running.size === 0;
  }

  get hasHandedOver(): boolean {
    return [...this.#running.values()].some(({ phase }) => phase === "handedOver");
  }

  /** A plain command that has failed several times, or whose handler does not finish. */
  get failing(): Command | undefined {
    const isOverdue = (command: Command): boolean =>
      command.request === null &&
      this.#owner.now() > (this.#running.get(command)?.deadlines.answer ?? Infinity);
    return [...this.#queue.attempts.keys()].find((one) => this.#isFailing(one) || isOverdue(one));
  }

  isRunning(command: Command): boolean {
    return this.#running.has(command);
  }

  hasHandler(command: Command): boolean {
    const account = this.#owner.account();
    return account !== undefined && this.#handlerOf(account, command) !== undefined;
  }

  add(command: Command): void {
    const account = this.#owner.account();
    if (account !== undefined) this.waiting.add(account, command);
    this.wake();
  }

  /** A command may have become ready, as when the hub has told its time. */
  wake(): void {
    this.#isDue = true;
    this.#owner.port.requestFlush();
  }

  /** Call it every few seconds. */
  check(now: Millis): void {
    if (now >= this.#reviewedAt + this.#queue.commands.size * REVIEW_PER_COMMAND)
      return this.review();
    this.#missed.clear();
    this.wake();
  }

  /** Discards the expired commands, and tries all others again. */
  review(): void {
    const [queue, account] = [this.#queue, this.#owner.account()];
    this.#reviewedAt = this.#owner.now();
    this.#storeAnswers();
    for (const command of this.#commands) if (!this.#running.has(command)) queue.screen(command);
    if (account === undefined) return;
    this.#findSubscribers(account);
    if (
      queue.unanswered.size > 0 ||
      [...queue.attempts.keys()].some(({ request }) => request !== null)
    )
      this.#answers.listen(account);
  }

  /** Runs before each flush. */
  run(): void {
    if (this.#answers.received.size > 0) this.#storeAnswers();
    if (this.#queue.commands.size === 0) return;
    const [account, now] = [this.#owner.account(), this.#owner.now()];
    if (account === undefined) return;
    if (now < this.#queue.patientUntil) this.#wakeAt(this.#queue.patientUntil);
    const subjects = this.waiting.subjectCount;
    const pause = subjects > FEW_SUBJECTS ? subjects * PAUSE_PER_SUBJECT : 0;
    const { inserts } = account.sublist;
    if (inserts !== this.#matched.inserts && now >= this.#matched.at + pause) {
      this.#matched = { inserts, at: now };
      this.#findSubscribers(account);
    }
    if (this.waiting.replaced.length > 0) this.#endReplaced(account);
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

  get #commands(): Command[] {
    return [...this.#queue.commands.values()].filter((command) => !this.isOfServer(command));
  }

  #findSubscribers(account: Account): void {
    this.waiting.rebuild(account, this.#commands);
    // A program that has reconnected may answer in an account that imports the commands.
    for (const command of this.#queue.attempts.keys())
      if (command.request !== null && !this.isOfServer(command))
        for (const sub of this.waiting.handlersOf(account, command))
          this.#answers.listen(readerOf(sub).account);
    this.#missed.clear();
    this.wake();
  }

  #endReplaced(account: Account): void {
    const replaced = this.waiting.replaced
      .splice(0)
      .filter((one) => this.#queue.commands.has(one.seq) && !this.#running.has(one));
    for (const one of replaced)
      this.#queue.finish(one, resultOf("failed", `no subscriber can answer it, and ${REPLACED}`));
    if (replaced.length > 0) this.#findSubscribers(account);
  }

  #storeAnswers(): void {
    for (const [seq, result] of this.#answers.received) {
      const command = this.#queue.commands.get(seq);
      this.#answers.received.delete(seq);
      if (command !== undefined) this.#release(command);
      this.#queue.answer(seq, result);
    }
  }

  #advance(account: Account, attempt: Attempt, now: Millis): void {
    const { command, phase } = attempt;
    if (phase === "storing") return;
    if (phase === "storeFailed" || (phase === "stored" && !this.#handOver(account, attempt, now)))
      return this.#end(attempt, "unread");
    const outcome = attempt.check(now, () => this.hasHandler(command));
    if (outcome !== null) return this.#end(attempt, outcome);
    if (now < attempt.deadlines.trial && this.waiting.leadsToNoAnswer(command))
      this.#wakeAt(attempt.deadlines.trial);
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
    if (command.request?.needsAnswer === true) {
      for (const sub of subs) this.#answers.listen(readerOf(sub).account);
      reply = this.#answers.subjectFor(command.seq);
    }
    attempt.setDeadlines(now);
    const header = this.#withDeadline(command, content, subs);
    const subject = this.#owner.localSubject(command.subject);
    attempt.handOver(this.#owner.port, account, subs, { ...content, subject, header, reply });
    if (attempt.links.length === 0) this.waiting.notTaken(command, subs);
    else if (attempt.number > 1) this.#logRepeat(attempt);
    if (command.request !== null)
      attempt.hold(
        attempt.links.filter((link) => !link.kind.isServer && this.#owner.isLocal(link)),
      );
    return true;
  }

  /** A program that is busy with another subject may begin a request long after its handover. */
  #withDeadline(
    command: Command,
    { header, payload }: Content,
    subs: readonly Subscription[],
  ): string {
    const { clock } = this.#queue;
    const left = clock.timeLeft(command);
    if (command.request === null || (command.ttl === 0 && left > DEADLINE_TIME)) return header;
    // If this clock is slow, a program on another machine would decline every request.
    const isLocal = subs.every(
      (sub) => !isHandler(command, sub) || this.#owner.isLocal(readerOf(sub).link),
    );
    const hubDate = command.hubTime + clock.ageOf(command);
    const date = Math.max(this.#owner.date(), isLocal ? 0 : hubDate) + left;
    if (date > MAX_DATE) return header;
    const longer = appendHeader(
      removeHeader(header, DEADLINE_HEADER),
      DEADLINE_HEADER,
      new Date(date).toISOString(),
    );
    return longer.length + payload.length <= (this.#owner.maxPayload() || Infinity)
      ? longer
      : header;
  }

  #logRepeat({ command, number }: Attempt): void {
    const { request, subject } = command;
    const what = `${request ? `the request ${request.id}` : "a command"} on ${goQuote(subject)}`;
    const cause = this.#causes.get(command) ?? "the server stopped before it was finished";
    const count = `attempt ${number}${request ? ` of ${request.attempts}` : ""}`;
    this.#owner.log(
      "warn",
      `The device ${this.#owner.name} repeats ${what} (${count}), because ${cause}`,
    );
  }

  #end({ command, isInProcess, isOvertaken, cause }: Attempt, outcome: Outcome): void {
    const queue = this.#queue;
    this.#release(command);
    if (!queue.commands.has(command.seq)) return;
    if (outcome === "confirmed") return queue.confirm(command);
    if (outcome === "timeout") {
      const error = `no answer within ${formatDuration(Math.ceil(command.request?.timeout ?? 0))}`;
      return queue.finish(command, resultOf("timeout", error));
    }
    if (isOvertaken) return queue.finish(command, resultOf("failed", OVERTAKEN));
    if (outcome === "unread") queue.countAttempt(command, -1, isInProcess);
    else this.#causes.set(command, cause);
    if (outcome === "ended" && isInProcess && command.request === null) queue.countThrow(command);
    if (queue.screen(command) !== "removed") this.#missed.add(command.subject);
  }

  #release(command: Command): void {
    this.#running.get(command)?.end();
    this.#running.delete(command);
    this.#headStarts.delete(command);
    this.#isDue = true;
  }

  #dispatch(account: Account, now: Millis): void {
    if (this.#running.size >= MAX_RUNNING) return;
    const [queue, busy] = [this.#queue, this.#busyLinks()];
    for (const command of this.#candidates(account, busy, now)) {
      const retryAt = queue.throws.get(command)?.retryAt ?? now;
      if (now < retryAt) {
        this.#wakeAt(retryAt);
        continue;
      }
      const attempt = new Attempt(command, queue);
      const subs = this.#choose(account, attempt, busy, now);
      if (subs.length === 0 || queue.screen(command) !== "valid") continue;
      this.#begin(attempt, subs);
      for (const link of attempt.links) busy.add(link);
      if (this.#running.size >= MAX_RUNNING) return;
    }
  }

  /** The next command of each subject with a free handler, oldest first. The failing ones come last, and take turns. */
  *#candidates(account: Account, busy: ReadonlySet<Link>, now: Millis): Generator<Command> {
    const { commands, attempts, error, isFullOfResults } = this.#queue;
    const failing: Command[] = [];
    const newest = new Map([...this.#running.values()].map((one) => [one.command.subject, one]));
    for (const group of this.waiting.groups) {
      const [links, blocked] = [[...group.links].filter(isOpen), new Set<Latin1>()];
      for (const command of group.commands) {
        if (blocked.size === group.subjects.size || links.every((link) => busy.has(link))) break;
        const { subject, request, seq } = command;
        const running = newest.get(subject);
        if (!commands.has(seq)) this.waiting.delete(group, command);
        if (!commands.has(seq) || blocked.has(subject) || seq <= (running?.command.seq ?? 0))
          continue;
        const isNext = running === undefined || this.#mayOvertake(command, running, now);
        const lacksRoom = request !== null && (error !== "" || isFullOfResults);
        const isReady =
          isNext && !lacksRoom && !this.#missed.has(subject) && this.hasHandler(command);
        if (isReady && this.#isFailing(command)) failing.push(command);
        else if (isReady) yield command;
        if (commands.has(seq)) blocked.add(subject);
      }
    }
    failing.sort((a, b) => (attempts.get(a) ?? 0) - (attempts.get(b) ?? 0));
    yield* failing.filter((command) => this.#isHeadStartOver(account, command, now));
  }

  #mayOvertake(command: Command, running: Attempt, now: Millis): boolean {
    if (this.#running.size >= MAX_RUNNING_TO_OVERTAKE) return false;
    if (command.request === null && now >= running.successorAt) return true;
    return this.waiting.leadsToNoAnswer(command) && running.isIgnored(now);
  }

  /**
   * An overtaken request keeps its time to answer, because its program may only be slow. It loses its
   * remaining attempts, so that "on" is never repeated after "off", even after a restart.
   */
  #overtakeRequests(subject: Latin1): void {
    for (const [command, attempt] of this.#running) {
      if (command.request === null || command.subject !== subject) continue;
      attempt.isOvertaken = true;
      this.#queue.attempts.set(command, command.request.attempts);
    }
  }

  /** A plain command needs its count only against a crash of this process, and goes out even if the disk fails. */
  #begin(attempt: Attempt, subs: readonly Subscription[]): void {
    const [queue, { command }] = [this.#queue, attempt];
    attempt.links = subs.filter((sub) => isHandler(command, sub)).map((sub) => readerOf(sub).link);
    attempt.busyCount = attempt.links.length;
    this.#overtakeRequests(command.subject);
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
    const subs = this.waiting.subscribersOf(account, command.subject);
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
    return this.waiting.handlersOf(account, command)[0];
  }
}
