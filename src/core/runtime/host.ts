/**
 * The parts of the engine that `runtime/` and the folders above it use. They are declared as
 * interfaces, so that the classes behind them do not import each other in a cycle.
 */
import type { WorkQueue } from "./schedule/work-queue.ts";
import type { LinkId, LogLevel, Millis, Outlet, World } from "../contract/contract.ts";
import type { ClosedState } from "../contract/closed-state.ts";
import type { IdMap } from "../contract/id-map.ts";
import type { EngineOptions } from "../contract/options.ts";
import type { Link, Subscription } from "../model/link/link.ts";
import type { Members } from "../model/link/members.ts";
import type { EngineHooks, EngineObserver } from "../model/observer.ts";
import type { Batch } from "../model/flow/outbox.ts";
import type { BufferPool } from "../bytes/buffer-pool.ts";
import type { Task } from "../contract/task.ts";
import type { RouteShare } from "./schedule/route-share.ts";
import type { DeferredInput } from "./schedule/deferred-input.ts";
import type { Account } from "../model/account/account.ts";
import type { Counters } from "../model/counters.ts";
import type { TimerQueue } from "../contract/timer-queue.ts";
import type { LimitName } from "../contract/limits.ts";
import type { LoginCharge, MoreTime } from "../model/link/link-parts.ts";
import type { GatewayInterest } from "../model/interest/gateway-interest.ts";
import type { MemberInterest } from "../model/interest/member-interest.ts";
import type { Gateways } from "../model/link/gateway-state.ts";

/** Buffers, backpressure and the list of links to flush (`output/output.ts`). */
export interface SharedOutput {
  readonly pool: BufferPool;
  readonly counters: Counters;
  readonly announcer: InterestAnnouncer;
  readonly heldPongs: PongKeeper;
  readonly stalls: BackPressure;
  readonly dirtyLinks: Link[];
  readonly batches: Batch[];
  /** The server is in lame duck mode: peers are told to connect elsewhere. */
  readonly lameDuck: boolean;
  markDirty(link: Link): void;
  /** Appends a control line. */
  send(link: Link, text: string): void;
  openBatch(batch: Batch): void;
  nextLinkId(): LinkId;
  nextSubId(): number;
}

/** Memory budgets, and reports of limits that took effect (`limits/limits.ts`). */
interface SharedLimits {
  readonly preAuth: PreAuthLimit;
  readonly subscriptions: SubscriptionLimit;
  readonly logins: LoginLimit;
  readonly loginPatience: { of(host: string, opened: Millis, timeout: Millis): MoreTime };
  /** Counts that a limit took effect, and logs it at a limited rate. */
  report(limit: LimitName, account: string): void;
  reportClose(link: Link, reason: ClosedState): void;
}

/** Work that happens later (`schedule/scheduler.ts`). */
interface SharedScheduler {
  readonly timers: TimerQueue;
  readonly jobs: JobQueue;
  readonly work: WorkQueue;
  readonly deferredInput: DeferredInput;
  readonly routeShare: RouteShare;
  /** The link whose input is being parsed. */
  current: Link | null;
}

/** What this server knows of its cluster. */
export interface Cluster {
  readonly members: Members;
  readonly gateways: Gateways;
}

/** Tracks and announces interest for routes and gateways. */
export interface ClusterInterest {
  memberInterest(): MemberInterest;
  gatewayInterest(): GatewayInterest;
  announce(engine: OutputHost, account: Account): void;
}

interface PreAuthLimit {
  chargeHandshake(link: Link, headerBytes?: number): void;
  chargeLogin(link: Link): void;
  releaseLogin(link: Link): void;
  buffer(link: Link, input: Uint8Array): void;
  release(link: Link): Uint8Array | null;
}

interface InterestAnnouncer {
  /** Something must be announced before this call ends. */
  readonly isPending: boolean;
  /** Marks interest as changed. It is announced before the next message could overtake it. */
  changed(account: Account): void;
  announceNow(): void;
  open(link: Link): void;
  /** Announces or withdraws interest after the link's permissions changed. */
  reannounce(link: Link): void;
  finish(link: Link): void;
}

interface JobQueue {
  add(account: Account, task: Task): boolean;
  enqueue(account: Account, task: Task): void;
  addFor(link: Link, task: Task): void;
  addInOrder(link: Link, task: Task, sequence: Task[]): void;
  isBusy(account: Account): boolean;
  hasFor(link: Link): boolean;
}

interface SubscriptionLimit {
  readonly limit: number;
  leaving: number;
  setSize(sub: Subscription, bytes: number): void;
  admits(link: Link, account: Account): boolean;
  admitsChange(account: Account): boolean;
}

interface LoginLimit {
  admit(link: Link, account: Account): LoginCharge | null;
  count(link: Link, login: LoginCharge): void;
  enter(link: Link): boolean;
  changed(link: Link): boolean;
  forget(link: Link): void;
}

interface PongKeeper {
  hold(client: Link, send: () => void): boolean;
  answered(leaf: Link, count: number): void;
}

interface BackPressure {
  check(link: Link): void;
  skips(source: Link | null, receiver: Link): boolean;
  behind(link: Link): void;
  settle(source: Link | null, receivers: number): void;
  drained(receiver: Link): void;
  relieved(receiver: Link): void;
  silence(link: Link): Millis;
  recheck(source: Link): void;
  forget(link: Link): void;
  releaseAll(receiver: Link): void;
}

export interface OutputHost {
  readonly now: Millis;
  readonly options: EngineOptions;
  readonly world: World;
  readonly outlet: Outlet;
  readonly observer: EngineObserver;
  readonly hooks: EngineHooks;
  readonly links: IdMap<Link>;
  readonly output: SharedOutput;
  readonly limits: SharedLimits;
  readonly scheduler: SharedScheduler;
  readonly cluster: Cluster;
  /** Null in an engine that has no routes and gateways. See `links/clustering.ts`. */
  readonly clustering: ClusterInterest | null;
  log(level: LogLevel, link: Link | null, text: string): void;
  /** Closes a link, after writing its pending output if `flush` is set. Never throws. */
  close(link: Link, reason: ClosedState, flush?: boolean): void;
}
