/** What sending asks of the engine. */
import type { LinkId, LogLevel, Millis, Outlet, World } from "../contract/contract.ts";
import type { ClosedState } from "../contract/closed-state.ts";
import type { IdMap } from "../contract/id-map.ts";
import type { EngineOptions } from "../contract/options.ts";
import type { Link, Subscription, WeighedLogin } from "../model/link/link.ts";
import type { Members } from "../model/link/members.ts";
import type { EngineObserver } from "../model/observer.ts";
import type { Batch } from "../model/flow/outbox.ts";
import type { BufferPool } from "../bytes/pool.ts";
import type { Task } from "../contract/task.ts";
import type { DeferredInput } from "./schedule/deferred-input.ts";
import type { Alarms } from "../contract/alarms.ts";
import type { Account } from "../model/account/account.ts";
import type { Counters } from "../model/counters.ts";
import type { TimerQueue } from "../model/link/timer-queue.ts";
import type { LimitName } from "../contract/limits.ts";

/** What the files of this folder, and those above, ask of each other. */
export interface SharedOutput {
  readonly pool: BufferPool;
  readonly timers: TimerQueue;
  readonly alarms: Alarms;
  readonly counters: Counters;
  readonly limitReports: BoundsTold;
  readonly announcer: InterestAnnouncer;
  readonly heldInput: InputHeld;
  readonly heldPongs: PongKeeper;
  readonly stalls: BackPressure;
  readonly jobs: ChoreKeeper;
  readonly subscriptionMemory: SubscriptionScale;
  readonly loginMemory: LoginScale;
  /** Input that waits. */
  readonly deferredInput: DeferredInput;
  readonly dirtyLinks: Link[];
  readonly batches: Batch[];
  /** The rest of the cluster. */
  readonly members: Members;
  /** Peers are told to go elsewhere. */
  readonly lameDuck: boolean;
  /** The link whose chunk is being parsed. */
  current: Link | null;
  markDirty(link: Link): void;
  openBatch(batch: Batch): void;
  nextLinkId(): LinkId;
  nextSubId(): number;
}

/** What links say before the verdict on them. */
interface InputHeld {
  /** The weight of its HTTP headers and certificates counts until `accept`. The link may be closed for it. */
  shookHands(link: Link, headerBytes?: number): void;
  accept(link: Link): void;
  /** The verdict comes later. The link is closed if there is no room to keep its CONNECT. */
  begin(link: Link): void;
  hold(link: Link, rest: Uint8Array): void;
  release(link: Link): Uint8Array | null;
}

interface BoundsTold {
  /** A bound took effect. */
  tell(bound: LimitName, account: string): void;
  closed(link: Link, reason: ClosedState): void;
}

interface InterestAnnouncer {
  /** Something must be announced before this call ends. */
  readonly isPending: boolean;
  /** Interest may have changed: announced before the next message could overtake it. */
  changed(account: Account): void;
  announceNow(): void;
  open(link: Link): void;
  /** What a link may know has changed. */
  tellAgain(link: Link): void;
  finish(link: Link): void;
}

interface ChoreKeeper {
  /** Does at once what is short, and the rest in turns. Returns whether it is done. */
  add(account: Account, work: Task): boolean;
  /** What a link caused: nothing more is taken from it before the work is done. */
  addFor(link: Link, work: Task): void;
  /** The same, behind the other work of a `line`. */
  lineUp(link: Link, work: Task, line: Task[]): void;
  isBusy(account: Account): boolean;
  hasFor(link: Link): boolean;
}

interface SubscriptionScale {
  readonly limit: number;
  leaving: number;
  weigh(sub: Subscription, bytes: number): void;
  admits(link: Link, account: Account): boolean;
  admitsChange(account: Account): boolean;
}

interface LoginScale {
  admit(link: Link, account: Account): WeighedLogin | null;
  count(link: Link, login: WeighedLogin): void;
  enter(link: Link): boolean;
  changed(link: Link): boolean;
  forget(link: Link): void;
}

interface PongKeeper {
  hold(client: Link, send: () => void): boolean;
  answered(leaf: Link, sent: Millis): void;
}

interface BackPressure {
  check(link: Link): void;
  skips(source: Link | null, receiver: Link): boolean;
  behind(link: Link): void;
  settle(source: Link | null, receivers: number): void;
  drained(receiver: Link): void;
  relieved(receiver: Link): void;
  silence(link: Link): Millis;
  look(source: Link): void;
  forget(link: Link): void;
  releaseAll(receiver: Link): void;
}

export interface OutputHost {
  readonly now: Millis;
  readonly options: EngineOptions;
  readonly world: World;
  readonly outlet: Outlet;
  readonly observer: EngineObserver;
  readonly links: IdMap<Link>;
  readonly output: SharedOutput;
  log(level: LogLevel, link: Link | null, text: string): void;
  /** Ends a link; what is queued goes out first where `flush`. Never throws. */
  close(link: Link, reason: ClosedState, flush?: boolean): void;
}
