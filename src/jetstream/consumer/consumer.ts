/** One consumer from its start to its deletion: its configuration, and what its stream asks of it. */
import {
  accountHash,
  collide,
  effort,
  isSubset,
  type JsonObject,
  type Latin1,
  type Millis,
  omitEmpty,
  rfc3339,
  type WallTime,
} from "../../core/index.ts";
import type { Completion } from "../../storage/index.ts";
import { ASSET_EFFORT, NANOS_PER_MILLI } from "../base/constants.ts";
import { headerOf, needsHigherLevel } from "../base/headers.ts";
import type { Inbound, Target } from "../base/host.ts";
import { bodyTextOf, replyOf } from "../base/messaging.ts";
import { shownMetadata } from "../base/names.ts";
import type { ConsumerStore } from "../store/index.ts";
import type { RemovalReason, StreamConsumer } from "../stream/attachments.ts";
import { afterSessionsAreSynced } from "../stream/mqtt-sessions.ts";
import type { Stream } from "../stream/stream.ts";
import { prefixesOf } from "./ack-subject.ts";
import { Acks } from "./acks.ts";
import {
  CONSUMER_CONFIG,
  type ConsumerConfig,
  consumerMemory,
  filtersOf,
  isInternal,
  isPush,
  pauseEnd,
} from "./config.ts";
import { ConsumerCursor } from "./cursor.ts";
import { Deadline } from "./deadline.ts";
import { DEFAULT_INACTIVE_THRESHOLD } from "./defaults.ts";
import { DeliveryLoop } from "./delivery.ts";
import { Endpoints } from "./endpoints.ts";
import { MissedMessages } from "./missed.ts";
import { LAST_CONSUMER, LAST_STREAM, sendStatus } from "./outlet/outlet.ts";
import { PullOutlet } from "./outlet/pull.ts";
import { PushOutlet } from "./outlet/push.ts";
import { ConsumerState } from "./state/consumer-state.ts";
import { type ConsumerMeta, encodeMeta, type SavedState } from "./state/format.ts";
import { Journal } from "./state/journal.ts";
import { NO_SLOT } from "./state/pending-table.ts";

const EVERYTHING = [">" as Latin1];
/** The memory of a delivered message that lacks its acknowledgement, and of a listed sequence. */
export const DELIVERY_BYTES = 80;
const SEQUENCE_BYTES = 8;
/** Pull consumers and those with the default `inactive_threshold` get between these two times more. */
const MIN_GRACE: Millis = 100;
const MAX_GRACE: Millis = 1000;

export class Consumer implements StreamConsumer {
  readonly stream: Stream;
  readonly name: string;
  /** RFC 3339. */
  readonly created: string;
  readonly isHidden: boolean;
  readonly isInternal: boolean;
  /** Replaced by `update`. */
  config: ConsumerConfig;
  lastDelivery: WallTime | null = null;
  lastAck: WallTime | null = null;

  readonly state = new ConsumerState();
  readonly cursor: ConsumerCursor;
  readonly journal: Journal;
  readonly acks: Acks;
  readonly delivery: DeliveryLoop;
  readonly outlet: PullOutlet | PushOutlet;
  /** Null for a hidden consumer. */
  readonly #store: ConsumerStore | null;
  readonly #endpoints: Endpoints;
  readonly #missed: MissedMessages;

  #assetBytes: number;
  #deliveryBytes = 0;
  #isStopped = false;

  /** The `inactive_threshold` in force, and the same in milliseconds with its grace. */
  #threshold = 0;
  #maxIdle: Millis = 0;
  #lastUse: Millis = 0;
  /** Made with the first threshold. */
  #idleDeadline: Deadline | null = null;

  /** Starts serving from a saved state, or from the sequence that `findStart` has found. */
  constructor(
    stream: Stream,
    { config, created }: ConsumerMeta,
    store: ConsumerStore | null,
    start: SavedState | number,
  ) {
    this.stream = stream;
    this.name = config.durable_name || config.name;
    this.created = created;
    this.isHidden = config.direct;
    this.isInternal = isInternal(config);
    this.config = config;
    this.#store = store;
    const ackPrefixes = prefixesOf("ACK", stream, this.name);
    this.cursor = new ConsumerCursor(stream.store, filtersOf(config));
    this.journal = new Journal(stream, this.state, store);
    this.#missed = new MissedMessages(store);
    this.acks = new Acks(this);
    this.delivery = new DeliveryLoop(this, ackPrefixes.used);
    this.outlet = isPush(config) ? new PushOutlet(this) : new PullOutlet(this);
    if (typeof start === "number") this.#begin(start);
    else this.#resume(start);
    this.#endpoints = new Endpoints(this);
    this.#configure();
    stream.addConsumer(this);
    this.#assetBytes = consumerMemory(config);
    stream.memory.assets.charge(this.#assetBytes);
    effort.steps += ASSET_EFFORT;
  }

  /** Changes when a stream is deleted and created again, so that its sources can notice. */
  get streamIdentity(): string {
    return accountHash(this.stream.created);
  }

  patterns(): readonly Latin1[] {
    const { filter } = this.cursor;
    return filter === null || this.#awaitsAckOutsideFilter() ? EVERYTHING : filter.patterns;
  }

  matches(subject: Latin1): boolean {
    return this.cursor.matches(subject);
  }

  needs(seq: number, subject: Latin1): boolean {
    // A starting stream may have messages again that the consumer has passed while they were hidden.
    const isAhead = seq >= this.cursor.next || (!this.stream.isStarted && this.#missed.has(seq));
    return isAhead ? this.matches(subject) : this.state.isUnacknowledged(seq);
  }

  stored(_seq: number, subject: Latin1): void {
    if (this.delivery.wantsMessages && this.matches(subject)) this.delivery.wake();
  }

  removed(seq: number, subject: Latin1, reason: RemovalReason): void {
    if (reason === "hidden" && this.needs(seq, subject)) this.#missed.add(seq, seq);
    if (seq >= this.cursor.next) this.cursor.removed(seq, subject);
    else if (reason !== "ack") this.acks.removed(seq, reason !== "rollup" && reason !== "hidden");
  }

  deliverReturned(): void {
    this.#missed.deliverReturned(this);
  }

  hidingEnded(): void {
    this.#missed.clear();
  }

  purged(filter: Latin1): void {
    const { cursor, state } = this;
    const { store } = this.stream;
    const own = filtersOf(this.config);
    const isCovered =
      filter === "" || (own.length > 0 && own.every((one) => isSubset(one, filter)));
    const first =
      isCovered && filter !== "" ? store.nextSeq(store.filter([filter]), 0) : store.firstSeq;
    const start = first === 0 ? store.lastSeq + 1 : first;
    cursor.recount(start);
    this.#dropMissing();
    const isTouched = isCovered || own.length === 0 || own.some((one) => collide(one, filter));
    if (!isTouched) return;
    state.deliveredStream = Math.max(state.deliveredStream, start - 1);
    if (state.pending.size === 0) state.raiseFloor();
    else state.floorStream = Math.max(state.floorStream, start - 1);
    this.journal.touch();
  }

  clockSet(): void {
    if (this.state.pending.size > 0) this.journal.touch();
    this.delivery.clockSet();
  }

  /** Applies a config that has passed the checks. `saved` runs when it is stored. */
  update(config: ConsumerConfig, saved: Completion): void {
    const { outlet, state, stream } = this;
    const previous = this.config;
    this.config = config;
    stream.memory.assets.release(this.#assetBytes);
    this.#assetBytes = consumerMemory(config);
    stream.memory.assets.charge(this.#assetBytes);
    const isMoved = config.deliver_subject !== previous.deliver_subject;
    if (
      outlet instanceof PushOutlet &&
      (isMoved || config.deliver_group !== previous.deliver_group)
    ) {
      outlet.retarget();
      if (isMoved) this.delivery.redeliverAll();
    }
    if (filtersOf(config).join(" ") !== filtersOf(previous).join(" ")) {
      // Messages that the old filter skipped stay skipped, also after a restart.
      state.completeFrom = this.cursor.next;
      this.cursor.filter = stream.store.filter(filtersOf(config));
      this.cursor.seek(this.cursor.next, state.initialEnd);
      this.journal.writeSnapshot();
      stream.filterChanged(this);
    }
    this.#configure();
    if (pauseEnd(config) !== pauseEnd(previous)) this.delivery.announcePause();
    this.#store?.saveMeta(encodeMeta(this));
    this.whenConfigIsStored(saved);
  }

  /**
   * A changed config is also synced, unless the consumer is temporary: it would expire before its client
   * is back, or it only reads, as an ordered consumer does, which its client creates again.
   */
  whenConfigIsStored(saved: Completion): void {
    const store = this.#store;
    if (store === null) return saved(null);
    const { durable_name, ack_policy, inactive_threshold: threshold } = this.config;
    const expiresSoon = threshold > 0 && threshold <= DEFAULT_INACTIVE_THRESHOLD;
    const isTemporary = durable_name === "" && (expiresSoon || ack_policy === "none");
    store.whenCommitted((error) => {
      // A client that repeats its request must get the consumer, so that it can empty a full disk.
      if (store.isConfigSynced && error?.code !== "closed") return saved(null);
      if (error !== null || (isTemporary && !store.hasLoggedConfig)) return saved(error);
      afterSessionsAreSynced(this.stream, (failure) =>
        failure !== null || this.#isStopped ? saved(failure) : this.journal.syncConfig(saved),
      );
    });
  }

  /** Drops everything pending and delivers from `start` again, with consumer sequence 1. */
  reset(start: number): void {
    const { state, stream, outlet } = this;
    const isInitial = this.config.deliver_policy === "last_per_subject";
    const patterns = this.patterns();
    this.journal.startAhead = this.#ifAhead(start);
    state.restart(start);
    state.initialEnd = isInitial ? stream.store.lastSeq : 0;
    this.cursor.seek(start, state.initialEnd);
    this.lastDelivery = this.lastAck = null;
    this.journal.writeSnapshot();
    if (outlet instanceof PushOutlet) outlet.resetFlowControl();
    if (stream.config.retention === "interest") stream.removeUnneeded(patterns);
    this.delivery.wake();
  }

  receivePull(message: Inbound): void {
    const reply = replyOf(message);
    if (reply !== "" && message.headerLength > 0 && needsHigherLevel(headerOf(message))) {
      sendStatus(this.stream.bus.target(reply), "412 Required Api Level");
    } else this.pull(reply, bodyTextOf(message));
  }

  /** A pull request, from `MSG.NEXT` or from a `+NXT` acknowledgement. */
  pull(reply: Latin1, body: string): void {
    if (reply === "") return;
    if (this.outlet instanceof PullOutlet) this.outlet.receive(reply, body);
    else sendStatus(this.stream.bus.target(reply), "409 Consumer is push based");
  }

  /** Starts the `inactive_threshold` anew. */
  markUsed(now: Millis): void {
    this.#lastUse = now;
  }

  /** If no file has this consumer, returns a function that continues it on its reopened stream. */
  carryOver(): ((stream: Stream) => Consumer) | null {
    const store = this.#store;
    if (store === null || store.isPersistent) return null;
    const state = this.journal.export();
    return (stream) => new Consumer(stream, this, store, state);
  }

  delete(): void {
    this.stop(true);
    this.stream.removeConsumer(this);
  }

  stop(isDeleted: boolean): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.stream.memory.assets.release(this.#assetBytes);
    this.countMemory();
    effort.steps += ASSET_EFFORT;
    this.acks.finishBatch();
    this.#idleDeadline?.clear();
    this.delivery.close();
    this.#endpoints.close();
    this.outlet.close(isDeleted);
    if (!isDeleted) this.journal.flush();
    this.journal.cancel();
    if (!isDeleted) return;
    // A deleted stream removes the files of all its consumers in one operation.
    if (this.stream.isStopped) this.#store?.retire();
    else this.#store?.destroy();
    this.adviseAction("delete");
  }

  /**
   * The members of `ConsumerInfo`. Lists do not show the server's version in the metadata, and the
   * response to a create does not show a generated name in the config.
   */
  info(isListed = false, hidesName = false): JsonObject {
    const { config, state, outlet } = this;
    const metadata = isListed ? config.metadata : shownMetadata(config.metadata);
    const redelivered = state.pending.redeliveredCount + state.exhausted.size;
    const pause = Math.round(this.delivery.pauseRemaining() * NANOS_PER_MILLI);
    const [group] = config.priority_groups;
    const isPull = outlet instanceof PullOutlet;
    return {
      stream_name: this.stream.name,
      name: this.name,
      created: this.created,
      config: CONSUMER_CONFIG.write({ ...config, metadata, name: hidesName ? "" : config.name }),
      delivered: sequenceInfo(state.deliveredConsumer, state.deliveredStream, this.lastDelivery),
      ack_floor: sequenceInfo(state.floorConsumer, state.floorStream, this.lastAck),
      num_ack_pending: state.pending.size,
      num_redelivered: config.max_deliver === 1 ? 0 : redelivered,
      num_waiting: isPull ? outlet.countWaiting() : 0,
      num_pending: this.cursor.numPending(),
      push_bound: omitEmpty(!isPull && outlet.isBound),
      paused: omitEmpty(pause > 0),
      pause_remaining: omitEmpty(Math.min(pause, MAX_DURATION)),
      ts: rfc3339(this.stream.host.date()),
      priority_groups:
        isPull && group !== undefined ? [{ group, ...outlet.pin.info() }] : undefined,
    };
  }

  /** Brings the charge for what the consumer remembers of single messages up to date. */
  countMemory(): void {
    const { pending, exhausted } = this.state;
    const bytes =
      DELIVERY_BYTES * (pending.size + exhausted.size) + SEQUENCE_BYTES * this.cursor.listed;
    const change = (this.#isStopped ? 0 : bytes) - this.#deliveryBytes;
    if (change !== 0) this.stream.memory.deliveries.charge(change);
    this.#deliveryBytes += change;
  }

  sendHeartbeat(target: Target, moreHeaders: readonly string[]): void {
    sendStatus(target, "100 Idle Heartbeat", [
      `${LAST_CONSUMER}: ${this.state.deliveredConsumer}`,
      `${LAST_STREAM}: ${this.#scannedThrough()}`,
      ...moreHeaders,
    ]);
  }

  /** Publishes `$JS.EVENT.ADVISORY.CONSUMER.<event>.<stream>.<consumer>`. */
  advise(event: string, type: string, members: () => JsonObject): void {
    if (this.isHidden) return;
    const { stream, name } = this;
    stream.account.advise(`CONSUMER.${event}.${stream.name}.${name}`, type, () => ({
      stream: stream.name,
      consumer: name,
      ...members(),
    }));
  }

  adviseAction(action: "create" | "delete"): void {
    this.advise(action === "create" ? "CREATED" : "DELETED", "consumer_action", () => ({ action }));
  }

  warn(text: string): void {
    this.stream.warnRarely(`JetStream consumer '${this.stream.label} > ${this.name}' ${text}`);
  }

  /** A consumer that has delivered all its matches is level with the end of the stream. */
  #scannedThrough(): number {
    const { cursor } = this;
    const isLevel = this.outlet.isReady() && cursor.count() && cursor.numPending() === 0;
    return Math.max(cursor.next - 1, isLevel ? this.stream.store.lastSeq : 0);
  }

  #configure(): void {
    this.acks.configure();
    this.#watchInactivity();
    this.delivery.configure();
    if (this.outlet instanceof PullOutlet) this.outlet.configure();
  }

  /** A changed threshold is counted from now. */
  #watchInactivity(): void {
    const { config, stream } = this;
    const threshold = Math.max(0, config.inactive_threshold);
    if (threshold === this.#threshold) return;
    this.#threshold = threshold;
    this.#idleDeadline?.clear();
    if (threshold === 0) return;
    const hasGrace = !isPush(config) || threshold === DEFAULT_INACTIVE_THRESHOLD;
    const grace = hasGrace ? MIN_GRACE + stream.host.random() * (MAX_GRACE - MIN_GRACE) : 0;
    this.#maxIdle = threshold / NANOS_PER_MILLI + grace;
    this.#lastUse = stream.host.now();
    this.#idleDeadline ??= new Deadline(stream.host, () => this.#deleteIfInactive());
    this.#idleDeadline.noLaterThan(this.#lastUse + this.#maxIdle);
  }

  #deleteIfInactive(): void {
    const now = this.stream.host.now();
    if (this.outlet.isInUse()) this.#lastUse = now;
    const since = isPush(this.config)
      ? this.#lastUse
      : Math.max(this.#lastUse, this.delivery.lastAckDeadline());
    if (since + this.#maxIdle <= now) this.delete();
    // An acknowledgement may end the ack wait early, so the wait is not slept through.
    else this.#idleDeadline?.noLaterThan(Math.min(since, now) + this.#maxIdle);
  }

  #begin(start: number): void {
    const { config, state, stream } = this;
    const hasHistory = stream.config.max_msgs_per_subject !== 1;
    const isInitial = config.deliver_policy === "last_per_subject" && hasHistory;
    state.initialEnd = isInitial ? stream.store.lastSeq : 0;
    const wantsOld =
      config.deliver_policy === "all" || config.deliver_policy === "last_per_subject";
    if (wantsOld && stream.store.hiddenCount > 0) this.#missed.add(1, stream.store.hiddenUpTo);
    this.cursor.seekStart(start, state.initialEnd);
    state.restart(this.cursor.next);
    this.journal.startAhead = this.#ifAhead(this.cursor.next);
    this.journal.writeSnapshot();
  }

  #ifAhead(start: number): number {
    return start > this.stream.store.lastSeq + 1 ? start : 0;
  }

  /** The stream and the consumer are written separately, so after a crash either may be ahead. */
  #resume(saved: SavedState): void {
    const { state } = this;
    const { lastSeq } = this.stream.store;
    this.journal.load(saved, this.stream.clock.jumpAtStart);
    // Backups and releases before 0.6 do not record whether a client chose a start beyond the end.
    const start = this.#store?.startAhead ?? this.#ifAhead(state.deliveredStream + 1);
    this.journal.startAhead = state.deliveredConsumer === 0 ? start : 0;
    const end = Math.max(lastSeq, this.journal.startAhead - 1);
    const isAhead =
      Math.max(state.deliveredStream, state.completeFrom - 1) > end || state.initialEnd > lastSeq;
    if (state.deliveredStream > end && state.deliveredConsumer > 0) {
      this.warn(
        `delivered sequence ${state.deliveredStream} past last stream sequence of ${lastSeq}`,
      );
    }
    state.deliveredStream = Math.min(state.deliveredStream, end);
    state.floorStream = Math.min(state.floorStream, end);
    state.completeFrom = Math.min(state.completeFrom, end + 1);
    state.initialEnd = Math.min(state.initialEnd, lastSeq);
    this.cursor.seek(Math.max(state.deliveredStream + 1, state.completeFrom), state.initialEnd);
    this.#dropMissing();
    if (!isAhead) return;
    this.journal.writeSnapshot();
    // Another power cut would bring the old position back, when new messages have its sequences.
    this.journal.syncConfig(() => {});
  }

  /** Whether a message that an earlier filter matched still lacks its acknowledgement. */
  #awaitsAckOutsideFilter(): boolean {
    const { pending, exhausted } = this.state;
    const isOutside = (seq: number): boolean => {
      const subject = this.stream.store.subjectAt(seq);
      return subject !== null && !this.matches(subject);
    };
    for (let slot = pending.first; slot !== NO_SLOT; slot = pending.after(slot)) {
      if (isOutside(pending.sequence(slot))) return true;
    }
    return [...exhausted.keys()].some(isOutside);
  }

  /** Forgets the delivered messages that the stream no longer has. */
  #dropMissing(): void {
    const { pending, exhausted } = this.state;
    const { store } = this.stream;
    for (let slot = pending.first; slot !== NO_SLOT; slot = pending.after(slot)) {
      if (!store.has(pending.sequence(slot))) this.acks.removed(pending.sequence(slot), false);
    }
    for (const sequence of exhausted.keys()) {
      if (!store.has(sequence)) this.acks.removed(sequence, false);
    }
  }
}

/** The largest number below 2^63, the limit of a duration in nanoseconds. */
export const MAX_DURATION = 2 ** 63 - 1024;

function sequenceInfo(consumer: number, stream: number, lastActive: WallTime | null): JsonObject {
  return {
    consumer_seq: consumer,
    stream_seq: stream,
    last_active: lastActive === null ? undefined : rfc3339(lastActive),
  };
}
