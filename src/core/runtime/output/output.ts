/** What all links of an engine send with: buffers, deadlines, and the list of those that have something to send. */
import { BufferPool } from "../../bytes/pool.ts";
import { Alarms } from "../../contract/alarms.ts";
import type { LinkId, Millis } from "../../contract/contract.ts";
import { Counters } from "../../model/counters.ts";
import type { Link } from "../../model/link/link.ts";
import type { Batch } from "../../model/flow/outbox.ts";
import { Members } from "../../model/link/members.ts";
import { TimerQueue } from "../../model/link/timer-queue.ts";
import { Announcer } from "./interest-announcer.ts";
import { Jobs } from "../schedule/jobs.ts";
import { LimitReports } from "../limits/limit-reports.ts";
import { fireTimers } from "../schedule/deadlines.ts";
import { failed } from "../failure.ts";
import { HeldPongs } from "./held-pongs.ts";
import type { OutputHost, SharedOutput } from "../host.ts";
import { Stalls } from "./backpressure.ts";
import { DeferredInput } from "../schedule/deferred-input.ts";
import { SubscriptionMemory } from "../limits/subscription-memory.ts";
import { LoginMemory } from "../limits/login-memory.ts";
import { HeldInput } from "../limits/pre-auth-input.ts";

/** Fits a read chunk of 256 KiB with the sids that are added to it. */
const POOL_BUFFER = 384 * 1024;

export class Output implements SharedOutput {
  readonly pool: BufferPool;
  readonly timers = new TimerQueue();
  readonly counters = new Counters();
  readonly alarms: Alarms;
  readonly limitReports: LimitReports;
  readonly announcer: Announcer;
  readonly heldInput: HeldInput;
  readonly heldPongs: HeldPongs;
  readonly stalls: Stalls;
  readonly deferredInput = new DeferredInput();
  readonly jobs: Jobs;
  readonly subscriptionMemory: SubscriptionMemory;
  readonly loginMemory: LoginMemory;
  readonly dirtyLinks: Link[] = [];
  readonly batches: Batch[] = [];
  readonly members = new Members();
  lameDuck = false;
  /** The link whose chunk is being parsed. */
  current: Link | null = null;

  readonly #host: OutputHost;
  #linkId = 0;
  #subId = 0;

  constructor(host: OutputHost) {
    this.#host = host;
    this.alarms = new Alarms((error) => failed(host, null, "alarm", error));
    const trim = (inMs: Millis): void => this.alarms.set(this.pool, host.now + inMs);
    this.pool = new BufferPool(POOL_BUFFER, (length) => host.world.allocate(length), trim);
    this.limitReports = new LimitReports(host);
    this.announcer = new Announcer(host);
    this.jobs = new Jobs(host);
    this.subscriptionMemory = new SubscriptionMemory(host);
    this.loginMemory = new LoginMemory(host, this.subscriptionMemory);
    this.heldInput = new HeldInput(host);
    this.heldPongs = new HeldPongs(host);
    this.stalls = new Stalls(host);
  }

  nextLinkId(): LinkId {
    return ++this.#linkId;
  }

  nextSubId(): number {
    return ++this.#subId;
  }

  /** The link has something to send: it is flushed when the call ends. */
  markDirty(link: Link): void {
    link.dirty = true;
    this.dirtyLinks.push(link);
  }

  openBatch(batch: Batch): void {
    this.batches.push(batch);
  }

  /** When `advance` must next be called; null = never. */
  nextDeadline(): Millis | null {
    const { timers, alarms, announcer } = this;
    const next = Math.min(
      timers.next ?? Infinity,
      alarms.next ?? Infinity,
      announcer.deadline || Infinity,
    );
    return next === Infinity ? null : next;
  }

  advance(now: Millis): void {
    const { announcer } = this;
    if (announcer.deadline > 0 && announcer.deadline <= now) announcer.announceNow();
    fireTimers(this.#host);
    this.alarms.fire(now);
  }
}
