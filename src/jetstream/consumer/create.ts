/** Creates, updates and restores the consumers of a stream. */
import { messageOf, rfc3339, some, type Task } from "../../core/index.ts";
import type { Completion } from "../../storage/index.ts";
import { newNuid } from "../base/advisories.ts";
import { MAX_NAME_LENGTH } from "../base/constants.ts";
import { apiError } from "../base/errors.ts";
import { requireMemory } from "../base/memory.ts";
import { byteLength } from "../base/names.ts";
import type { Work } from "../base/worker.ts";
import type { ConsumerStore } from "../store/index.ts";
import type { StreamConsumer } from "../stream/attachments.ts";
import { overlapTest } from "../stream/overlap-index.ts";
import type { Stream } from "../stream/stream.ts";
import { checkConfig, checkUpdate } from "./checks.ts";
import {
  type ConsumerConfig,
  consumerMemory,
  filtersOf,
  isInternal,
  isSameConfig,
  withRequiredLevel,
} from "./config.ts";
import { Consumer } from "./consumer.ts";
import { findStart } from "./cursor.ts";
import { DEFAULT_INACTIVE_THRESHOLD, withDefaults } from "./defaults.ts";
import { encodeMeta, type SavedState } from "./state/format.ts";
import { type BackupEntry, writeBackupEntry } from "./state/portable.ts";

export const GENERATED_NAME_LENGTH = 8;
/**
 * The consumers of mirrors and sources that a stream may have beyond its account's limit. Any client
 * can ask for such a consumer, so the account's limit would not hold without this one.
 */
const MAX_EXTRA_INTERNAL_CONSUMERS = 1000;

export interface CreateRequest {
  readonly config: ConsumerConfig;
  /** Empty means create or update. */
  readonly action: "" | "create" | "update";
  readonly pedantic: boolean;
}

export function consumersOf(stream: Stream): Consumer[] {
  return [...stream.consumers.values()].filter((consumer) => consumer instanceof Consumer);
}

/** Undefined if there is none; throws if it is offline. */
export function findConsumer(stream: Stream, name: string): Consumer | undefined {
  const offline = stream.offlineConsumers.find(name);
  if (offline !== undefined) throw apiError("consumerOfflineReason", offline.reason);
  const consumer = stream.consumers.get(name);
  return consumer instanceof Consumer ? consumer : undefined;
}

/** Creates or updates a consumer. `saved` runs when its config is stored, possibly at once. */
export function* putConsumer(
  stream: Stream,
  request: CreateRequest,
  saved: Completion,
): Work<Consumer> {
  const existing = findConsumer(stream, request.config.durable_name || request.config.name);
  const given = existing === undefined ? request.config : withKept(request.config, existing.config);
  const config = yield* complete(stream, given, request.pedantic, existing?.config);
  if (existing === undefined) {
    if (request.action === "update") throw apiError("consumerDoesNotExist");
    yield* checkRoom(stream, config);
    return start(stream, config, yield* findStart(stream, config), saved);
  }
  if (request.action === "create" && !isSameConfig(config, existing.config)) {
    throw apiError("consumerAlreadyExists");
  }
  if (!isInternal(config)) yield* checkPartition(stream, config, existing);
  // The consumer may have expired during the checks.
  if (stream.consumers.get(existing.name) !== existing)
    return yield* putConsumer(stream, request, saved);
  requireMemory(stream.memory.assets, consumerMemory(config) - consumerMemory(existing.config));
  checkUpdate(existing.config, config, existing.outlet.isInUse());
  existing.update(config, saved);
  // A mirror or source creates its consumer again when it has missed messages.
  if (config.sourcing) existing.reset(existing.state.floorStream + 1);
  return existing;
}

/** The consumers of a backup: the name and the JSON of each entry `consumers/<name>`. */
export function exportConsumers(stream: Stream): { name: string; json(): Task<string> }[] {
  return consumersOf(stream)
    .filter((consumer) => !consumer.isHidden)
    .map(({ name, config, journal }) => ({
      name,
      json: () => writeBackupEntry(config, journal.export()),
    }));
}

/** Starts a consumer from an entry of a backup. Throws an `ApiError` if it is not valid. */
export function* restoreConsumer(stream: Stream, name: string, entry: BackupEntry): Task {
  const { config: given, state } = entry;
  const config = yield* complete(stream, { ...given, name: given.name || name }, false);

  yield* checkRoom(stream, config);
  start(stream, config, state, () => {}).journal.writeSnapshot();
}

/** Starts a consumer at a sequence. It replaces others, so the limits on their number do not apply. */
export function* createSuccessor(
  stream: Stream,
  given: ConsumerConfig,
  sequence: number,
  saved: Completion,
): Task {
  start(stream, yield* complete(stream, given, false), sequence, saved);
}

/** Only `CONSUMER.PAUSE` changes a pause, and a source's consumer keeps its first start. */
function withKept(given: ConsumerConfig, existing: ConsumerConfig): ConsumerConfig {
  const { pause_until, deliver_policy, opt_start_seq, opt_start_time } = existing;
  if (!given.sourcing || given.durable_name === "") return { ...given, pause_until };
  return { ...given, pause_until, deliver_policy, opt_start_seq, opt_start_time };
}

function* complete(
  stream: Stream,
  given: ConsumerConfig,
  pedantic: boolean,
  existing?: ConsumerConfig,
): Task<ConsumerConfig> {
  const account = stream.account.requireLimits();
  const context = { stream: stream.config, server: stream.options.limits, account };
  const config = withRequiredLevel(withDefaults(given, context, pedantic));
  yield* checkConfig(config, context, stream.store);
  // A stored consumer may have neither a durable name nor a threshold. An update must not make it expire.
  const expires =
    (existing ?? config).durable_name === "" && (existing?.inactive_threshold ?? 1) > 0;
  if (expires && config.inactive_threshold <= 0) {
    config.inactive_threshold = DEFAULT_INACTIVE_THRESHOLD;
  }
  if (config.durable_name === "") config.name ||= unusedName(stream);
  return config;
}

function unusedName(stream: Stream): string {
  for (;;) {
    const name = newNuid(stream.host, GENERATED_NAME_LENGTH);
    if (!stream.consumers.has(name)) return name;
  }
}

/** Throws if the limits or the rules of a work queue do not allow one more such consumer. */
function* checkRoom(stream: Stream, config: ConsumerConfig): Task {
  const count = stream.consumers.size - stream.internalConsumerCount;
  if (isInternal(config)) {
    const { maxConsumers: limit } = stream.account.requireLimits();
    if (limit > 0 && stream.internalConsumerCount >= limit + MAX_EXTRA_INTERNAL_CONSUMERS) {
      throw apiError("maximumConsumersLimit");
    }
  } else {
    if (count >= maxConsumers(stream)) throw apiError("maximumConsumersLimit");
    if (stream.config.retention === "workqueue") {
      if (config.ack_policy !== "explicit" && config.ack_policy !== "flow_control") {
        throw apiError("consumerWQRequiresExplicitAck");
      }
      if (config.deliver_policy !== "all") throw apiError("consumerWQConsumerNotDeliverAll");
      yield* checkPartition(stream, config, null);
    }
  }
  if (byteLength(config.durable_name || config.name) > MAX_NAME_LENGTH) {
    throw apiError("consumerNameTooLong", MAX_NAME_LENGTH);
  }
  requireMemory(stream.memory.assets, consumerMemory(config));
  if (config.deliver_policy === "last_per_subject") requireMemory(stream.memory.deliveries, 1);
}

function maxConsumers({ config, account, options }: Stream): number {
  const limits = [config.max_consumers, account.requireLimits().maxConsumers].filter((n) => n > 0);
  const { defaultMaxConsumers } = options.limits;
  return limits.length === 0 && defaultMaxConsumers > 0 ? defaultMaxConsumers : Math.min(...limits);
}

/** On a work queue, no subject may match two consumers. */
function* checkPartition(stream: Stream, config: ConsumerConfig, self: Consumer | null): Task {
  if (stream.config.retention !== "workqueue") return;
  const count = stream.consumers.size - stream.internalConsumerCount;
  if (count === (self?.isInternal === false ? 1 : 0)) return;
  const own = filtersOf(config);
  if (own.length === 0) throw apiError("consumerWQMultipleUnfiltered");
  const overlaps = yield* overlapTest(own);
  const others = stream.consumersNear(own).filter((other) => other !== self && !other.isInternal);
  if (yield* some(patternsOf(others), overlaps)) throw apiError("consumerWQConsumerNotUnique");
}

function* patternsOf(consumers: readonly StreamConsumer[]): Generator<string> {
  for (const one of consumers)
    if (one instanceof Consumer) yield* one.cursor.filter?.patterns ?? [">"];
}

function start(
  stream: Stream,
  config: ConsumerConfig,
  state: SavedState | number,
  saved: Completion,
): Consumer {
  const meta = { config, created: rfc3339(stream.host.date()) };
  const name = config.durable_name || config.name;
  if (stream.isStopped) throw apiError("streamNotFound");
  if (stream.consumers.has(name)) throw apiError("consumerNameExist");
  let store: ConsumerStore | null = null;
  try {
    if (!config.direct)
      store = stream.store.createConsumer(name, encodeMeta(meta), config.mem_storage);
  } catch (cause) {
    stream.host.log(
      "warn",
      `Consumer create failed for '${stream.label} > ${name}': ${messageOf(cause)}`,
    );
    throw apiError("consumerCreate", "error creating store for consumer");
  }
  let consumer;
  try {
    consumer = new Consumer(stream, meta, store, state);
  } catch (cause) {
    store?.destroy();
    throw cause;
  }
  consumer.adviseAction("create");
  consumer.whenConfigIsStored(saved);
  return consumer;
}
