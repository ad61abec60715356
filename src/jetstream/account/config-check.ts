/** Checks a stream's configuration and fills in its defaults, in the order of nats-server. */
import {
  formatDuration,
  isTextSubset,
  isValidSubject,
  quoteText,
  type Task,
  textsCollide,
} from "../../core/index.ts";
import {
  MAX_DESCRIPTION_LENGTH,
  MAX_FIRST_SEQ,
  MAX_METADATA_SIZE,
  MAX_NAME_LENGTH,
  NANOS_PER_MILLI,
  NANOS_PER_SECOND,
} from "../base/constants.ts";
import { apiError } from "../base/errors.ts";
import { requireMemory } from "../base/memory.ts";
import { byteLength, isValidName, metadataSize, storedMetadata } from "../base/names.ts";
import { inputCount, refuseIf, type StreamConfig, streamMemory } from "../stream/config.ts";
import { OverlapIndex } from "../stream/overlap-index.ts";
import { transformFault } from "../stream/transform.ts";
import type { JetStreamAccount } from "./account.ts";
import { checkOrigins } from "./config-origins.ts";

const MAX_REPLICAS = 5;
const DEFAULT_DUPLICATE_WINDOW = 120 * NANOS_PER_SECOND;
const MIN_DURATION = 100 * NANOS_PER_MILLI;
const COUNT_LIMITS = [
  "max_msgs",
  "max_msgs_per_subject",
  "max_bytes",
  "max_msg_size",
  "max_consumers",
] as const;

/** Returns the config as it is stored, or throws. `pedantic` refuses instead of adjusting. */
export function* checkStreamConfig(
  account: JetStreamAccount,
  given: StreamConfig,
  pedantic = false,
): Task<StreamConfig> {
  const config = { ...given };
  checkIdentity(config);
  checkLimits(config, pedantic);
  checkDuplicateWindow(config, account.options.limits.duplicateWindow, pedantic);
  checkFeatures(config);
  enableImpliedFeatures(config, pedantic);
  checkPersistMode(config);
  yield;
  checkGrowth(account, config);
  yield* checkOrigins(account, config, pedantic);
  yield* checkSubjects(config);
  checkMaxBytes(account, config);
  checkTransform(config);
  checkRepublish(config, pedantic);
  checkPlacement(config);
  config.metadata = storedMetadata(config.metadata, requiredLevel(config));
  return config;
}

function requiredLevel(config: StreamConfig): number {
  if (config.allow_batched) return 4;
  const { allow_msg_counter, allow_atomic, allow_msg_schedules, persist_mode } = config;
  if (allow_msg_counter || allow_atomic || allow_msg_schedules || persist_mode === "async")
    return 2;
  return config.allow_msg_ttl ? 1 : 0;
}

function checkIdentity(config: StreamConfig): void {
  refuseIf(
    !isValidName(config.name),
    "stream name is required and can not contain '.', '*', '>', '\\', '/'",
  );
  refuseIf(
    byteLength(config.name) > MAX_NAME_LENGTH,
    `stream name is too long, maximum allowed is ${MAX_NAME_LENGTH}`,
  );
  refuseIf(
    byteLength(config.description) > MAX_DESCRIPTION_LENGTH,
    `stream description is too long, maximum allowed is ${MAX_DESCRIPTION_LENGTH}`,
  );
  refuseIf(
    metadataSize(config.metadata) > MAX_METADATA_SIZE,
    `stream metadata exceeds maximum size of ${MAX_METADATA_SIZE} bytes`,
  );
}

/** A stream that is already beyond a limit can still be updated, as long as it does not grow. */
function checkGrowth(account: JetStreamAccount, config: StreamConfig): void {
  const existing = account.streams.get(config.name)?.config;
  const limit = account.options.bounds.streamInputs;
  const isTooMany = inputCount(config) > Math.max(limit, existing ? inputCount(existing) : 0);
  if (isTooMany) account.bus.reportLimit("stream_inputs");
  refuseIf(isTooMany, `more than ${limit} subjects, sources and transforms (bounds.stream_inputs)`);
  const metadata = storedMetadata(config.metadata, requiredLevel(config));
  const growth = streamMemory({ ...config, metadata }) - (existing ? streamMemory(existing) : 0);
  requireMemory(account.memory.assets, growth);
}

function checkLimits(config: StreamConfig, pedantic: boolean): void {
  config.num_replicas ||= 1;
  refuseIf(config.num_replicas > MAX_REPLICAS, `maximum replicas is ${MAX_REPLICAS}`);
  if (config.num_replicas < 0) throw apiError("replicasCountCannotBeNegative");
  for (const limit of COUNT_LIMITS) {
    if (pedantic && config[limit] < -1) throw apiError("pedantic", `${limit} must be set to -1`);
    if (config[limit] <= 0) config[limit] = -1;
  }
  refuseIf(config.max_age < 0, "max age can not be negative");
  refuseIf(config.max_age > 0 && config.max_age < MIN_DURATION, "max age needs to be >= 100ms");
  refuseIf(
    config.first_seq > MAX_FIRST_SEQ,
    `first sequence can not be larger than ${MAX_FIRST_SEQ}`,
  );
}

function checkDuplicateWindow(config: StreamConfig, limitMillis: number, pedantic: boolean): void {
  const limit = limitMillis > 0 ? Math.round(limitMillis * NANOS_PER_MILLI) : Infinity;
  const maxAge = config.max_age > 0 ? config.max_age : Infinity;
  if (config.duplicate_window === 0 && config.mirror === undefined && config.sources.length === 0) {
    if (pedantic && limit < DEFAULT_DUPLICATE_WINDOW) {
      throw apiError("pedantic", "duplicate window limits are higher than current limits");
    }
    if (pedantic && maxAge < DEFAULT_DUPLICATE_WINDOW) {
      throw apiError("pedantic", "duplicate window cannot be bigger than max age");
    }
    config.duplicate_window = Math.min(DEFAULT_DUPLICATE_WINDOW, limit, maxAge);
  }
  const window = config.duplicate_window;
  refuseIf(window < 0, "duplicates window can not be negative");
  refuseIf(window > maxAge, "duplicates window can not be larger then max age");
  refuseIf(
    window > limit,
    `duplicates window can not be larger then server limit of ${formatDuration(limitMillis)}`,
  );
  refuseIf(window > 0 && window < MIN_DURATION, "duplicates window needs to be >= 100ms");
}

function checkFeatures(config: StreamConfig): void {
  const discardsNew = config.discard === "new";
  refuseIf(config.deny_purge && config.allow_rollup_hdrs, "roll-ups require the purge permission");
  if (config.allow_msg_counter) {
    refuseIf(discardsNew, "counter stream cannot use discard new");
    refuseIf(config.allow_msg_ttl, "counter stream cannot use message TTLs");
    refuseIf(config.allow_msg_schedules, "counter stream cannot use message schedules");
    refuseIf(config.retention !== "limits", "counter stream can only use limits retention");
  }
  if (config.discard_new_per_subject) {
    refuseIf(!discardsNew, "discard new per subject requires discard new policy to be set");
    refuseIf(
      config.max_msgs_per_subject <= 0,
      "discard new per subject requires max msgs per subject > 0",
    );
  }
}

/** Delete markers need TTLs and rollups, and schedules need rollups. */
function enableImpliedFeatures(config: StreamConfig, pedantic: boolean): void {
  const enableRollups = (feature: string): void => {
    refuseIf(
      pedantic && !config.allow_rollup_hdrs,
      `${feature} cannot be set if roll-ups are disabled`,
    );
    config.allow_rollup_hdrs = true;
    config.deny_purge = false;
  };
  const markerTtl = config.subject_delete_marker_ttl;
  refuseIf(markerTtl < 0, "subject delete marker TTL must not be negative");
  if (markerTtl > 0) {
    refuseIf(markerTtl < NANOS_PER_SECOND, "subject delete marker TTL must be at least 1 second");
    refuseIf(
      pedantic && !config.allow_msg_ttl,
      "subject delete marker cannot be set if message TTLs are disabled",
    );
    config.allow_msg_ttl = true;
    enableRollups("subject delete marker");
  }
  if (config.allow_msg_schedules) {
    refuseIf(config.discard === "new", "message scheduling cannot use discard new");
    enableRollups("message scheduling");
  }
}

function checkPersistMode(config: StreamConfig): void {
  if (config.persist_mode !== "async") return;
  refuseIf(config.storage !== "file", "async persist mode is only supported on file storage");
  refuseIf(config.num_replicas > 1, "async persist mode is not supported on replicated streams");
  refuseIf(config.allow_atomic, "async persist mode is not supported with atomic batch publish");
}

function* checkSubjects(config: StreamConfig): Task {
  if (config.subjects.length === 0 && config.mirror === undefined && config.sources.length === 0) {
    config.subjects = [config.name];
    return;
  }
  const overlaps = yield* OverlapIndex.of(config.subjects);
  for (const [index, subject] of config.subjects.entries()) {
    yield;
    refuseIf(!isValidSubject(subject), "invalid subject");
    if (!config.no_ack) checkAcknowledgeable(subject);
    refuseIf(
      subject === ">" && config.num_replicas > 1,
      "capturing all subjects requires replicas of 1",
    );
    const later = overlaps.collisions(subject).find((position) => position > index);
    const other = config.subjects[later ?? -1];
    if (other !== undefined) {
      throw apiError(
        "streamInvalidConfig",
        `subject ${quoteText(subject)} overlaps with ${quoteText(other)}`,
      );
    }
  }
}

/** A stream's acknowledgement must not answer a request that is meant for the server. */
function checkAcknowledgeable(subject: string): void {
  refuseIf(subject === ">", "capturing all subjects requires no-ack to be true");
  refuseIf(
    ["$JS.>", "$JSC.>", "$NRG.>"].some((reserved) => textsCollide(subject, reserved)) &&
      !isTextSubset(subject, "$JS.EVENT.>"),
    "subjects that overlap with jetstream api require no-ack to be true",
  );
  refuseIf(
    textsCollide(subject, "$SYS.>") && !isTextSubset(subject, "$SYS.ACCOUNT.>"),
    "subjects that overlap with system api require no-ack to be true",
  );
}

function checkMaxBytes({ limits }: JetStreamAccount, config: StreamConfig): void {
  if (limits === null) return;
  if (limits.maxBytesRequired && config.max_bytes <= 0) throw apiError("streamMaxBytesRequired");
  const limit =
    config.storage === "memory" ? limits.memoryMaxStreamBytes : limits.storageMaxStreamBytes;
  if (limit > 0 && config.max_bytes > limit) throw apiError("streamMaxStreamBytesExceeded");
}

function checkTransform({ subject_transform: transform }: StreamConfig): void {
  if (transform === undefined) return;
  if (transform.src !== "" && !isValidSubject(transform.src)) {
    throw apiError("streamTransformInvalidSource", `invalid subject ${transform.src}`);
  }
  const fault = transformFault(transform);
  if (fault !== null) throw apiError("streamTransformInvalidDestination", fault);
}

function checkRepublish(config: StreamConfig, pedantic: boolean): void {
  if (config.republish === undefined) return;
  const rule = (config.republish = { ...config.republish });
  if (pedantic && rule.src === "") throw apiError("pedantic", "republish source can not be empty");
  rule.src ||= ">";
  const { subjects, subject_transform: transform } = config;
  const transformsAll = subjects.length === 1 && transform?.src === subjects[0];
  if (rule.src === ">" && rule.dest === ">" && transform !== undefined && transformsAll) {
    if (pedantic) throw apiError("pedantic", "implicit republish based on subject transform");
    rule.src = rule.dest = transform.dest;
  }
  refuseIf(
    subjects.some((subject) => textsCollide(rule.dest, subject)),
    "stream configuration for republish destination forms a cycle",
  );
  refuseIf(
    transformFault(rule) !== null,
    `stream configuration for republish with transform from '${rule.src}' to '${rule.dest}' not valid`,
  );
}

function checkPlacement(config: StreamConfig): void {
  const { placement } = config;
  if (placement === undefined) return;
  refuseIf(placement.preferred !== "", "preferred server not permitted in placement");
  if (placement.cluster === "" && placement.tags.length === 0) config.placement = undefined;
}
