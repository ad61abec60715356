/** One remote with `fleet`: connects its command queue to the hub and to the local subscribers. */
import type { FleetOptions } from "../../config/index.ts";
import {
  type Account,
  type ClosedState,
  FeaturePort,
  goQuote,
  isSubset,
  isTextSubset,
  type Latin1,
  latin1ToUtf8,
  type Link,
  type Millis,
  type Timer,
  utf8ToLatin1,
  withName,
} from "../../core/index.ts";
import { type JsonObject, omit } from "../../monitoring/index.ts";
import type { Disk } from "../../storage/index.ts";
import type { Remote } from "../remotes/remote.ts";
import type { Delivery } from "../../fleet/device/delivery.ts";
import { Dispatcher } from "../../fleet/device/dispatcher.ts";
import { HubLink, type HubLinkOwner, type Postponed } from "../../fleet/device/hub-link.ts";
import { hasConsumer } from "../../fleet/device/link-checks.ts";
import { CommandQueue, type QueueHost } from "../../fleet/device/queue.ts";
import { Reporter } from "../../fleet/device/reporter.ts";
import type { FleetServer } from "./slot.ts";
import { commandLosses, deviceStatus, type Expiries } from "./summary.ts";

const CHECK_INTERVAL: Millis = 2000;
/** While the queue is full, the hub is asked to keep the next command back for this time. */
const FULL_DELAY: Millis = 600_000;
/** A consumer that the hub does not announce is missing after these times: on a new link, and later. */
const [MISSING_AT_FIRST, MISSING_LATER]: readonly [Millis, Millis] = [5000, 30_000];
const INFO_INTERVAL: Millis = 60_000;
/** A stop waits this long for subscribers to confirm the commands that they have got. */
const STOP_TIMEOUT: Millis = 1000;

export class FleetDevice implements HubLinkOwner {
  readonly port: FeaturePort;
  readonly name: string;
  readonly remote: Remote;
  options: FleetOptions;
  subjects: readonly Latin1[] = [];
  readonly #server: FleetServer;
  readonly #path: string;
  readonly #queue: CommandQueue;
  readonly #dispatcher: Dispatcher;
  readonly #reporter: Reporter;
  readonly #timer: Timer;
  #hub: HubLink | null = null;
  #expiries: Expiries = { jwt: 0, cert: 0 };
  /** What the last link has postponed. */
  #postponed: Postponed | null = null;
  /** A stored command that is not acknowledged, because the queue is full. */
  #held: Delivery | null = null;
  /** When the stream's `max_age` may be asked for again. Infinite until a command or link is new. */
  #infoDueAt: Millis = Infinity;
  #askedAt: Millis = -Infinity;
  #consumerMissingAt: Millis = Infinity;
  #hasSeenConsumer = false;
  /** A message above `max_payload` has closed a link, and no command has arrived since. */
  #hasSeenOversize = false;
  #loggedProblem = "";
  #loggedDiscards: number;
  #whenIdle: (() => void) | null = null;
  #isLogClosed = false;

  /** Throws if the queue cannot be opened. */
  constructor(
    server: FleetServer,
    remote: Remote,
    name: string,
    options: FleetOptions,
    disk: Disk,
  ) {
    const { engine } = server;
    const port = (this.port = new FeaturePort(engine, "the fleet's commands"));
    this.#server = server;
    this.remote = remote;
    this.name = name;
    this.options = options;
    this.#path = disk.isVolatile ? "" : disk.describe("");
    const queue = (this.#queue = new CommandQueue(
      queueHost(server, port),
      disk,
      `the commands of ${name}`,
    ));
    const account = (): Account | undefined => engine.accounts.get(remote.account);
    const mayDeliver = (subject: Latin1): boolean => this.#mayDeliver(subject);
    this.#dispatcher = new Dispatcher({ engine, port, account, mayDeliver }, queue);
    const reports = {
      name,
      status: () => deviceStatus(server, remote, queue, this.#problem, this.#expiries),
      send: (text: string, isRetry: boolean) => this.#sendStatus(text, isRetry),
    };
    this.#reporter = new Reporter(reports, this.now(), queue.state.status_debt, queue.downtime);
    this.#loggedDiscards = this.#discards;
    queue.statusDebt = () => this.#reporter.debt(this.now());
    this.#timer = port.timer(() => this.#check());
    port.beforeFlush(() => this.#run());
    this.configure(options);
  }

  get waiting(): number {
    return this.#queue.commands.size;
  }

  get link(): Link | null {
    return this.#hub?.link ?? null;
  }

  get isClosing(): boolean {
    return this.#dispatcher.isPaused;
  }

  now(): Millis {
    return this.#server.platform.clock.now();
  }

  /** Call `connect` afterwards if the link is up. */
  configure(options: FleetOptions): void {
    this.options = options;
    this.subjects = options.subjects
      .flatMap((one) => withName(one, this.name) ?? [])
      .map(utf8ToLatin1);
    if (this.#timer.at === 0) this.#timer.set(this.now() + CHECK_INTERVAL);
    this.#dispatcher.retry();
    this.port.requestFlush();
  }

  connect(link: Link, expiries: Expiries): void {
    this.disconnect();
    const hub = (this.#hub = new HubLink(this, link, this.#server.platform.random()));
    this.#expiries = expiries;
    const answerTime = MISSING_AT_FIRST + 4 * (link.paced?.line.answerTime ?? 0);
    this.#consumerMissingAt = this.now() + answerTime;
    if (hub.hasInbox) this.#queue.awaitsHubUntil = this.now() + answerTime;
    // The status comes first, so that its receipt tells the hub's time before a command arrives.
    this.#reporter.linkUp();
    this.#reporter.check(this.now());
    hub.check();
    const ack = this.#queue.state.held_ack;
    const held = ack === "" ? null : { delivery: { acks: [ack] }, until: Infinity };
    const postponed = this.#postponed ?? held;
    if (postponed !== null) hub.resume(postponed);
    this.#infoDueAt = 0;
    this.#timer.set(this.now() + CHECK_INTERVAL);
    this.#logProblem();
  }

  disconnect(reason?: ClosedState): void {
    if (this.#hub === null) return;
    this.#hasSeenOversize ||= reason === "Maximum Message Payload Exceeded";
    this.#hub.close();
    this.#postponed = this.#hub.postponed;
    this.#hub = this.#held = null;
  }

  received(delivery: Delivery, header: Uint8Array, payload: Uint8Array): void {
    const [queue, hub] = [this.#queue, this.#hub];
    this.#hasSeenOversize = false;
    if (queue.add(delivery, header, payload) !== null) {
      this.#dispatcher.wake();
      this.#infoDueAt = this.#askedAt + INFO_INTERVAL;
    }
    queue.sync((error) => {
      // An acknowledgement on a later link could hit a new stream's command of the same sequence.
      if (hub === null || hub !== this.#hub) return;
      // A command that its subscriber has read is safe, even if the disk fails.
      if (error !== null && queue.commands.size > 0) return;
      this.#held = delivery;
      this.port.requestFlush();
    });
  }

  setHubTime(hubTime: number, maxAge: Millis | null): void {
    this.#queue.setHubTime(hubTime, maxAge);
    this.#dispatcher.wake();
  }

  statusStored(): void {
    this.#reporter.stored();
  }

  clockSet(slept: Millis): void {
    this.#queue.clockSet(slept);
  }

  /** Its member of `/linkz`. */
  view(): JsonObject {
    const { commands, bytes, state } = this.#queue;
    return {
      name: this.name,
      msgs: commands.size,
      bytes,
      delivered: state.delivered,
      discarded: commandLosses(this.#queue),
      problem: omit(this.#problem),
      path: omit(this.#path),
    };
  }

  /** The link may stay up. Resolves with the error of the last write, if any. */
  async close(): Promise<Error | null> {
    const { port } = this;
    this.#dispatcher.isPaused = true;
    this.#timer.cancel();
    this.#server.drive(() => this.#hub?.close());
    const [settledAt, deadline] = [this.#hub?.settledAt ?? 0, this.now() + STOP_TIMEOUT];
    await new Promise<void>((resolve) => {
      const timeout = port.timer(resolve);
      timeout.set(deadline);
      // A command on its way must be returned, or the next contact would wait for its `ack_wait`.
      this.#whenIdle = () => {
        this.#whenIdle = null;
        timeout.set(Math.max(this.now(), Math.min(settledAt, deadline)));
        port.requestFlush();
      };
      port.requestFlush();
    });
    this.#isLogClosed = true;
    const error = await new Promise<Error | null>((resolve) => this.#queue.close(resolve));
    this.#server.drive(() => this.#answerHeld());
    port.stop();
    return error;
  }

  #run(): void {
    if (this.#isLogClosed) return;
    this.#dispatcher.run();
    this.#answerHeld();
    if (this.#whenIdle !== null && this.#dispatcher.isIdle) this.#whenIdle();
  }

  #answerHeld(): void {
    const held = this.#held;
    if (held === null) return;
    const queue = this.#queue;
    const isFull = queue.isFull(this.options.maxBytes);
    const ack = isFull ? (held.acks.at(-1) ?? "") : "";
    if (ack !== queue.state.held_ack && !this.#isLogClosed) {
      queue.state.held_ack = ack;
      queue.save();
    }
    if (isFull) return this.#isLogClosed ? undefined : this.#hub?.postpone(held, FULL_DELAY);
    this.#held = null;
    this.#hub?.acknowledge(held);
  }

  #check(): void {
    const [hub, now] = [this.#hub, this.now()];
    this.#dispatcher.retry();
    this.#run();
    if (hub !== null || this.waiting > 0) this.#timer.set(now + CHECK_INTERVAL);
    if (hub !== null && hasConsumer(hub.link, this.name, this.#queue.state.stream || undefined))
      [this.#consumerMissingAt, this.#hasSeenConsumer] = [now + MISSING_LATER, true];
    this.#logProblem();
    this.#logDiscards();
    if (hub === null) return;
    hub.check();
    this.#reporter.check(now);
    if (this.waiting === 0 || now < this.#infoDueAt) return;
    [this.#askedAt, this.#infoDueAt] = [now, Infinity];
    hub.askForInfo(this.#queue.state.stream, this.#server.engine.options.maxPayload);
  }

  #sendStatus(text: string, isRetry: boolean): boolean {
    const queue = this.#queue;
    queue.save();
    // A stream that `frond fleet init` has made sends a receipt by itself.
    const wantsAck = isRetry || queue.state.max_age === 0;
    return this.#hub?.sendStatus(text, wantsAck) === true && this.#hub.hasInbox;
  }

  /** A command outside these subjects waits, so that a corrected configuration still gets it. */
  #mayDeliver(subject: Latin1): boolean {
    const { denyImports, allowImports } = this.remote.options;
    const text = latin1ToUtf8(subject);
    return (
      this.subjects.some((pattern) => isSubset(subject, pattern)) &&
      !denyImports.some((rule) => isTextSubset(text, rule)) &&
      allowImports?.some((rule) => isTextSubset(text, rule)) !== false
    );
  }

  get #problem(): string {
    const queue = this.#queue;
    const missing = this.#hub?.missingPermissions ?? [];
    if (missing.length > 0) return `may not ${missing.join(", or ")}`;
    if (this.#hasSeenOversize)
      return `loses its link to a message above its max_payload of ${this.#server.engine.options.maxPayload}`;
    // Isolation hides a consumer that works.
    const isProven = this.#hub?.hasDelivered === true && !this.#hasSeenConsumer;
    if (this.#hub !== null && this.now() > this.#consumerMissingAt && !isProven) {
      const isolation = this.remote.options.requestIsolation
        ? ", or request_isolation cuts it off from the hub"
        : "";
      return `finds no consumer at the hub: it needs "frond fleet add"${isolation}`;
    }
    if (queue.error !== "") return `cannot store commands: ${queue.error}`;
    if (queue.isFull(this.options.maxBytes)) return "has a full command queue";
    const [refused] = this.#dispatcher.refused;
    if (refused === undefined) return "";
    return `keeps a command on ${goQuote(refused)}, which fleet.subjects or the remote's imports exclude`;
  }

  get #discards(): number {
    return this.#queue.state.discarded_max_age + this.#queue.state.discarded_ttl;
  }

  #logDiscards(): void {
    const count = this.#discards - this.#loggedDiscards;
    this.#loggedDiscards += count;
    const what = `${count} expired command${count === 1 ? "" : "s"}`;
    if (count > 0) this.#server.log("warn", "", `The device ${this.name} has discarded ${what}`);
  }

  #logProblem(): void {
    const problem = this.#problem;
    if (problem !== "" && problem !== this.#loggedProblem)
      this.#server.log("warn", "", `The device ${this.name} ${problem}`);
    this.#loggedProblem = problem;
  }
}

function queueHost(server: FleetServer, port: FeaturePort): QueueHost {
  const { clock } = server.platform;
  return {
    now: () => clock.now(),
    date: () => server.engine.world.date(clock.now()),
    random: () => server.platform.random(),
    log: (level, text) => server.log(level, "", text),
    defer: (task) => port.defer(task),
    after(delay, task) {
      const timer = port.timer(task);
      timer.set(clock.now() + delay);
      port.requestFlush();
      return () => timer.cancel();
    },
  };
}
