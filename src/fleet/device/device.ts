/** One device of a fleet: connects its queue to the hub and to the local subscribers. */
import type { ClosedState, Link, Millis, Timer } from "../../core/index.ts";
import type { Completion, Disk } from "../../storage/index.ts";
import { Audits } from "../audit/audits.ts";
import type { DeviceProblem } from "../contract/status.ts";
import type { Delivery } from "./delivery.ts";
import { Dispatcher } from "./dispatcher.ts";
import { OutageGrace } from "./full-queue/outage-grace.ts";
import type { Content } from "./headers.ts";
import { HeldDelivery } from "./held-delivery.ts";
import type { DeviceHost } from "./host.ts";
import { HubLink, type HubLinkOwner, type Postponed } from "./hub-link.ts";
import { continueState, type Handover, StandInGuard } from "./other-stores.ts";
import { Problems } from "./problems.ts";
import { type Command, CommandQueue, type QueueSettings } from "./queue.ts";
import type { HubTime } from "./receipt-timer.ts";
import { Reporter } from "./reporter.ts";
import { SizeLimit } from "./size-limit.ts";

const CHECK_INTERVAL: Millis = 2000;
const INFO_INTERVAL: Millis = 60_000;
/** A stop waits this long for subscribers to finish the commands that they have got. */
const STOP_TIMEOUT: Millis = 1000;
/** A link may carry this many statuses in a row to learn the hub's time. Then the pauses double. */
const PROMPT_TIME_REQUESTS = 3;

/** Handles the requests that the server answers itself, and that no subscriber gets. */
export interface ServerRequests {
  /** Why the oldest request stays undecided, or "". */
  readonly delay: string;
  takes(command: Command): boolean;
  add(command: Command): void;
  /** Called when a link comes up, and every few seconds. */
  check(): void;
  close(): void;
}

export class Device implements HubLinkOwner {
  readonly host: DeviceHost;
  readonly queue: CommandQueue;
  readonly sizes: SizeLimit;
  readonly audits: Audits;
  readonly grace = new OutageGrace();
  hub: HubLink | null = null;
  readonly #held: HeldDelivery;
  readonly #guard: StandInGuard | null;
  readonly #dispatcher: Dispatcher;
  readonly #reporter: Reporter;
  readonly #problems: Problems;
  readonly #timer: Timer;
  readonly #deadlines = {
    /** The stream's `max_age` is asked for. Infinite until a command or link is new. */
    info: Infinity,
    /** It may be asked for again. */
    nextInfo: 0,
    /** The receipt of the last status is overdue. */
    receipt: 0,
  };
  /** What the last link has postponed. */
  #postponed: Postponed | null = null;
  #timeRequests = 0;
  #serverRequests: ServerRequests | null = null;
  /** True until the first receipt, unless an earlier start may have waited for one in vain. */
  #mayExtendWait: boolean;
  /** Set while a stop waits for the subscribers and the hub. */
  #stop: { readonly deadline: Millis; readonly timer: Timer } | "closed" | null = null;

  /** Throws if the queue cannot be opened. */
  constructor(host: DeviceHost, disk: Disk) {
    this.host = host;
    const queue = (this.queue = new CommandQueue(host, disk, host.name));
    this.#mayExtendWait = !disk.isVolatile && !queue.missedReceipt;
    this.#guard = queue.isStandIn ? new StandInGuard() : null;
    this.sizes = new SizeLimit(host);
    this.#held = new HeldDelivery(queue, host.now());
    this.#dispatcher = new Dispatcher(host, queue);
    this.audits = new Audits(this);
    this.#dispatcher.isOfServer = (command) => this.#serverOf(command) !== null;
    this.#problems = new Problems(host, queue, this.#dispatcher);
    const reports = {
      name: host.name,
      state: queue.state,
      status: () => host.status(),
      history: (asked: number, isFull: boolean) => host.readings()?.history(asked, isFull) ?? "",
      send: (text: string, isRetry: boolean) => this.#sendStatus(text, isRetry),
    };
    this.#reporter = new Reporter(
      reports,
      host.now(),
      queue.state.status_debt,
      queue.clock.downtime,
    );
    queue.statusDebt = () => this.#reporter.debt(host.now());
    this.#timer = host.port.timer(() => this.#check());
    host.port.beforeFlush(() => this.#run());
  }

  get isClosing(): boolean {
    return this.#stop !== null;
  }

  /** No program is working on a command. */
  get isIdle(): boolean {
    return !this.#dispatcher.hasHandedOver;
  }

  /** Null unless the queue is a stand-in. */
  get handover(): Handover | null {
    return this.#guard?.handover(this.queue.state, this.queue.commands) ?? null;
  }

  /** Continues where a stand-in has ended. Call it between `configure` and `connect`. */
  takeOver(handover: Handover): void {
    const [{ queue }, { finished }] = [this, handover];
    if (finished !== null) queue.noteDelivery(finished);
    this.#guard?.took(finished, null);
    continueState(queue.state, handover);
    queue.save();
  }

  isRunning(command: Command): boolean {
    return this.#dispatcher.isRunning(command) || this.#dispatcher.isOfServer(command);
  }

  get problems(): DeviceProblem[] {
    return this.#problems.list(this.hub);
  }

  get changeDelay(): string {
    return this.#serverRequests?.delay ?? "";
  }

  /** Call `connect` afterwards if the link is up. */
  configure(settings: QueueSettings): void {
    this.queue.settings = settings;
    if (this.#timer.at === 0) this.#timer.set(this.host.now() + CHECK_INTERVAL);
    this.#dispatcher.review();
  }

  /** Call `configure` afterwards. */
  serve(requests: ServerRequests | null): void {
    this.#serverRequests?.close();
    this.#serverRequests = requests;
  }

  /** Sends a status outside the budget: now, or else on the next link. */
  report(): void {
    this.#reporter.request();
    if (this.hub !== null) this.#reporter.check(this.host.now());
  }

  /** `asked` is the spool's last sequence at the question. */
  answerAudit(asked: number): void {
    if (this.hub === null) return;
    this.#reporter.sendNow(this.host.now(), asked);
    this.queue.sync(() => {});
  }

  otherStoreSeen(since: number): void {
    if (this.queue.isStandIn) return;
    this.host.readings()?.doubt(since);
    this.#reporter.historyChanged();
    // Until the hub has this doubt, an audit trusts the last status, and a contact may be short.
    this.host.defer(() => {
      if (this.hub !== null && !this.isClosing) this.#reporter.check(this.host.now());
    });
  }

  connect(link: Link): void {
    this.disconnect();
    this.sizes.linkUp();
    const [hub, now] = [(this.hub = new HubLink(this, link)), this.host.now()];
    this.#problems.linkUp(hub);
    if (this.#mayExtendWait && hub.hasInbox && this.host.needsHubTime()) {
      this.queue.missedReceipt = true;
      this.host.expectHubTime(true);
      this.host.port.requestPong(link);
    }
    this.#deadlines.info = this.#deadlines.receipt = this.#timeRequests = 0;
    // The status comes first, so that its receipt tells the hub's time before a command arrives.
    this.#reporter.linkUp();
    this.#reporter.check(now);
    this.#askForTime();
    hub.check();
    if (this.#postponed !== null) hub.resume(this.#postponed);
    this.#held.linkUp(hub, now, this.#postponed !== null);
    this.#timer.set(now + CHECK_INTERVAL);
    this.#problems.check(hub);
    this.#serverRequests?.check();
  }

  disconnect(reason?: ClosedState): void {
    if (this.hub === null) return;
    this.#problems.hasSeenOversize ||= reason === "Maximum Message Payload Exceeded";
    this.sizes.linkClosed(this.hub.link.leaf?.lastError ?? "");
    this.hub.close();
    this.#postponed = this.hub.postponed;
    this.hub = null;
  }

  received(delivery: Delivery, content: Content, done: (isSafe: boolean) => void): void {
    const { queue } = this;
    const { last_seq: lastSeq, complete_after: completeAfter, rewound_at: rewoundAt } = queue.state;
    this.#problems.hasSeenOversize = false;
    if (this.#guard?.admits(delivery) === false) return done(false);
    const command = queue.add(delivery, content);
    if (command !== null) queue.clock.arrived(command);
    if (command?.request === null) this.#guard?.took(delivery, command);
    // Without this status, the manager could not tell which store has the request.
    if (
      lastSeq === 0 ||
      completeAfter !== queue.state.complete_after ||
      rewoundAt !== queue.state.rewound_at
    )
      this.#reporter.sendNow(this.host.now());
    if (command !== null && queue.screen(command) !== "removed") {
      (this.#serverOf(command) ?? this.#dispatcher).add(command);
      this.#deadlines.info = this.#deadlines.nextInfo;
      if (command.ttl > 0 || queue.clock.needsRecheck() || !this.#dispatcher.hasHandler(command))
        this.#askForTime();
    }
    queue.sync((error) => done(error === null));
  }

  setHubTime(hubTime: number, maxAge: Millis | null): void {
    this.#guard?.told(hubTime);
    if (!this.host.needsHubTime()) this.#mayExtendWait = this.queue.missedReceipt = false;
    // Only unanswered requests lengthen the pauses, because a link can outlast many corrections.
    if (this.queue.clock.needsRecheck()) this.#timeRequests = 0;
    this.queue.clock.told(hubTime, maxAge);
    this.queue.save();
    this.#dispatcher.wake();
  }

  hubTimeMeasured(measured: HubTime): void {
    const { host } = this;
    host.hubTimeMeasured(measured);
    this.#reporter.clocksCompared(measured.time - host.date(), measured.roundTrip);
  }

  statusStored(): void {
    this.#reporter.stored();
  }

  /** The date has jumped. The machine has measured `slept`, for which its monotonic clock stood still. */
  clockSet(slept: Millis): void {
    this.queue.clock.slept(slept);
    if (this.queue.commands.size > 0) this.queue.save();
  }

  /** The link may stay up. `done` gets the error of the last write, if any. */
  close(done: Completion): void {
    const { port } = this.host;
    this.#dispatcher.isPaused = true;
    this.#serverRequests?.close();
    this.audits.close();
    this.#timer.cancel();
    this.hub?.stopListening();
    const timer = port.timer(() => {
      this.#stop = "closed";
      this.#dispatcher.close();
      this.hub?.close();
      this.queue.close((error) => {
        if (!this.queue.isFull) this.hub?.acknowledge();
        done(error);
      });
    });
    this.#stop = { deadline: this.host.now() + STOP_TIMEOUT, timer };
    timer.set(this.#stop.deadline);
    port.requestFlush();
  }

  /** The part of the server that answers this request itself, if any. */
  #serverOf(command: Command): Pick<ServerRequests, "add"> | null {
    if (this.audits.takes(command)) return this.audits;
    return this.#serverRequests?.takes(command) === true ? this.#serverRequests : null;
  }

  #run(): void {
    const [{ hub, queue }, stop] = [this, this.#stop];
    if (stop === "closed") return;
    this.#dispatcher.run();
    if (queue.results.size > 0) hub?.results.run(this.host.now());
    // A command that its subscriber has read is safe, even if the disk fails.
    const isDone = queue.commands.size + queue.results.size === 0 && !queue.hasLostNewest;
    if (isDone && this.#guard?.isHolding !== true) hub?.finished();
    if (hub?.unacknowledged) this.#held.answer(hub, this.host.now());
    if (stop === null || !this.#dispatcher.isIdle) return;
    // A command on its way must be returned, or the next contact would wait for its `ack_wait`.
    stop.timer.set(Math.min(stop.deadline, Math.max(this.host.now(), hub?.settledAt ?? 0)));
  }

  #check(): void {
    const [{ hub, queue }, deadlines, now] = [this, this.#deadlines, this.host.now()];
    if (this.host.isTimeWaitExtended() && hub?.mayGetReceipt === false)
      this.host.expectHubTime(false);
    this.#askForTime();
    this.#dispatcher.check(now);
    this.audits.check();
    this.#serverRequests?.check();
    hub?.results.check(now, hub.consumerHealth(now));
    queue.postponements.check();
    this.#run();
    if (hub !== null || queue.commands.size > 0) this.#timer.set(now + CHECK_INTERVAL);
    this.#problems.check(hub);
    if (hub === null) return;
    hub.check();
    this.#held.check(hub, now);
    this.#reporter.check(now);
    if (queue.commands.size === 0 || now < deadlines.info) return;
    [deadlines.info, deadlines.nextInfo] = [Infinity, now + INFO_INTERVAL];
    hub.askForInfo(queue.state.stream);
  }

  /** Only the receipt of a status brings the hub's time, and expiry and `timestamp` must not wait for the budget. */
  #askForTime(): void {
    const [{ clock, commands, state }, now] = [this.queue, this.host.now()];
    const { receipt } = this.#deadlines;
    const needsRecheck = clock.needsRecheck();
    // A stream without a leader loses statuses, so each overdue one is repeated while the backlog waits.
    if (this.hub?.hasInbox && now >= receipt && this.host.isTimeWaitExtended())
      return this.#reporter.sendNow(now);
    const pause = CHECK_INTERVAL * 2 ** this.#timeRequests;
    // A hub that has never sent a receipt may have no stream for that, and is asked only once.
    const mayAsk =
      state.max_age === 0
        ? receipt === 0
        : this.#timeRequests < PROMPT_TIME_REQUESTS || now >= receipt + pause;
    if (this.hub?.hasInbox !== true || !mayAsk || now < receipt) return;
    const isNeeded =
      !clock.isKnown &&
      [...commands.values()].some(
        (one) =>
          one.ttl < Infinity &&
          (one.ttl > 0 || state.untimed_seq > 0 || clock.judge(one) === "doubtful"),
      );
    if (!isNeeded && !needsRecheck && !this.host.needsHubTime()) return;
    this.#timeRequests++;
    this.#reporter.sendNow(now);
  }

  #sendStatus(text: string, isRetry: boolean): boolean {
    const { queue, hub } = this;
    queue.state.unconfirmed_statuses++;
    queue.save();
    // If a power cut takes this note before the queue's next sync, the status passes for another disk's.
    // Only a device whose short contacts end in power cuts would meet that often.
    if (queue.state.unconfirmed_statuses === 1 && this.host.readings()?.followsCrash === true)
      queue.sync(() => {});
    // A stream that `frond fleet init` has made sends a receipt by itself, but no refusal.
    const wantsAck = isRetry || queue.state.max_age === 0 || this.host.isTimeWaitExtended();
    this.#deadlines.receipt = this.host.now() + (hub?.answerTime ?? 0);
    if (hub?.sendStatus(text, wantsAck) !== true || !hub.hasInbox) return false;
    // The next check may ask again, before a command with a TTL stops waiting.
    queue.clock.awaitedUntil = this.#deadlines.receipt + CHECK_INTERVAL;
    return true;
  }
}
