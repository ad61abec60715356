/** The rules for changing the configuration of an existing stream. */
import { isTextSubset, writeJson } from "../../core/index.ts";
import { apiError } from "../base/errors.ts";
import { compareNames } from "../base/names.ts";
import { refuseIf, STREAM_SOURCE, type StreamConfig, type StreamSource } from "../stream/config.ts";
import type { Stream } from "../stream/stream.ts";
import type { JetStreamAccount } from "./account.ts";
import { originFilterFault } from "./config-origins.ts";

const SEALED: Partial<StreamConfig> = {
  max_age: 0,
  discard: "new",
  deny_delete: true,
  deny_purge: true,
  allow_rollup_hdrs: false,
};

/** Returns the config to apply, or throws. `config` has passed `checkStreamConfig`. */
export function checkStreamUpdate(
  account: JetStreamAccount,
  stream: Stream,
  config: StreamConfig,
  overlapsOtherStream: boolean,
): StreamConfig {
  const old = stream.config;
  if (config.num_replicas > 1) throw apiError("streamReplicasNotSupported");
  checkFixedMembers(old, config);
  account.checkMaxConsumers(config);
  const growth = Math.max(config.max_bytes, 0) - Math.max(old.max_bytes, 0);
  if (growth > 0) account.checkReservation(config.storage, growth);
  checkConsumerLimits(stream, config);
  checkDeliverSubjects(stream, config);
  if (config.sealed) checkSealed(old, config);
  if (overlapsOtherStream) throw apiError("streamSubjectOverlap");
  const fault = originFilterFault(config);
  if (fault !== null) throw apiError("streamUpdate", fault);
  return config.sealed ? { ...config, ...SEALED } : config;
}

function checkFixedMembers(old: StreamConfig, config: StreamConfig): void {
  const cannot = (condition: boolean, change: string): void =>
    refuseIf(condition, `stream configuration update can not ${change}`);
  cannot(config.storage !== old.storage, "change storage type");
  cannot(
    (config.retention === "workqueue") !== (old.retention === "workqueue"),
    "change retention policy to/from workqueue",
  );
  cannot(old.sealed && !config.sealed, "unseal a sealed stream");
  cannot(old.deny_delete && !config.deny_delete, "cancel deny message deletes");
  cannot(old.deny_purge && !config.deny_purge, "cancel deny purge");
  if (config.mirror !== undefined && sourceText(config.mirror) !== sourceText(old.mirror)) {
    throw apiError("streamMirrorNotUpdatable");
  }
  refuseIf(old.allow_msg_ttl && !config.allow_msg_ttl, "message TTL status can not be disabled");
  cannot(config.allow_msg_counter !== old.allow_msg_counter, "change message counter setting");
  refuseIf(
    old.allow_msg_schedules && !config.allow_msg_schedules,
    "message schedules can not be disabled",
  );
  cannot(config.persist_mode !== old.persist_mode, "change persist mode");
}

/** The other limits remove nothing under `SEALED`. */
function checkSealed(old: StreamConfig, config: StreamConfig): void {
  const cannot = (condition: boolean, change: string): void =>
    refuseIf(condition, `stream configuration update can not ${change} of a sealed stream`);
  const history = ({ max_msgs_per_subject: limit }: StreamConfig): number =>
    limit > 0 ? limit : Infinity;
  cannot(history(config) < history(old), "lower the maximum messages per subject");
  cannot(
    config.retention === "interest" && old.retention !== "interest",
    "change the retention policy",
  );
  cannot(config.allow_msg_ttl && !old.allow_msg_ttl, "enable the message TTLs");
  cannot(config.allow_msg_schedules && !old.allow_msg_schedules, "enable the message schedules");
}

/** A push consumer must not deliver into its own stream. A cycle that exists already blocks no update. */
export function checkDeliverSubjects(
  { consumers, config: old }: Stream,
  config: StreamConfig,
): void {
  const before = new Set(old.subjects);
  const added = config.subjects.filter((subject) => !before.has(subject));
  for (const { config: consumer } of added.length === 0 ? [] : consumers.values()) {
    const subject = consumer.deliver_subject;
    if (subject !== "" && added.some((stored) => isTextSubset(subject, stored)))
      throw apiError("consumerDeliverCycle");
  }
}

function sourceText(source: StreamSource | undefined): string {
  return source === undefined ? "" : writeJson(STREAM_SOURCE.write(source));
}

function checkConsumerLimits(stream: Stream, { consumer_limits: limits }: StreamConfig): void {
  const members = (["inactive_threshold", "max_ack_pending"] as const).filter(
    (member) => limits[member] > 0 && limits[member] !== stream.config.consumer_limits[member],
  );
  const names = [...stream.consumers.values()]
    .filter(({ config, isHidden }) => !isHidden && members.some((key) => config[key] > limits[key]))
    .map((consumer) => consumer.name)
    .sort(compareNames);
  if (names.length === 0) return;
  throw apiError("streamUpdate", `change to limits violates consumers: ${names.join(", ")}`);
}
