/** The members of a consumer's configuration, in the order of the wire. */
import { heapBytes, indexBytes, type Latin1, utf8ToLatin1, writeJson } from "../../core/index.ts";
import {
  bool,
  type Decoded,
  duration,
  int64,
  listOf,
  mapOf,
  omit,
  oneOf,
  optional,
  record,
  text,
  time,
  uint64,
} from "../base/codec.ts";
import { NANOS_PER_MILLI } from "../base/constants.ts";
import { metadataMemory, storedMetadata } from "../base/names.ts";
import { parseTime, ZERO_TIME } from "../base/time.ts";

const CONSUMER_BYTES = 6 * 1024;
const FILTER_BYTES = 192;

export const CONSUMER_CONFIG = record("ConsumerConfig", {
  durable_name: omit(text),
  name: omit(text),
  description: omit(text),
  deliver_policy: oneOf(
    ["all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject"],
    (given) => (given === "undefined" ? "all" : given),
  ),
  opt_start_seq: omit(uint64),
  opt_start_time: optional(time),
  ack_policy: oneOf(["none", "all", "explicit", "flow_control"]),
  ack_wait: omit(duration),
  max_deliver: omit(int64),
  backoff: omit(listOf(duration)),
  filter_subject: omit(text),
  filter_subjects: omit(listOf(text)),
  replay_policy: oneOf(["instant", "original"]),
  rate_limit_bps: omit(uint64),
  sample_freq: omit(text),
  max_waiting: omit(int64),
  max_ack_pending: omit(int64),
  flow_control: omit(bool),
  headers_only: omit(bool),
  max_batch: omit(int64),
  max_expires: omit(duration),
  max_bytes: omit(int64),
  deliver_subject: omit(text),
  deliver_group: omit(text),
  idle_heartbeat: omit(duration),
  inactive_threshold: omit(duration),
  num_replicas: int64,
  mem_storage: omit(bool),
  direct: omit(bool),
  sourcing: omit(bool),
  metadata: omit(mapOf(text)),
  pause_until: optional(time),
  priority_groups: omit(listOf(text)),
  priority_policy: omit(oneOf(["none", "overflow", "pinned_client", "prioritized"])),
  priority_timeout: omit(duration),
});

export type ConsumerConfig = Decoded<typeof CONSUMER_CONFIG>;

export function isPush(config: ConsumerConfig): boolean {
  return config.deliver_subject !== "";
}

/** Consumers of mirrors and sources are counted separately and do not partition a work queue. */
export function isInternal(config: ConsumerConfig): boolean {
  return config.direct || config.sourcing;
}

/** Empty if the consumer has no filter. */
export function filtersOf(config: ConsumerConfig): Latin1[] {
  const filters = config.filter_subject === "" ? config.filter_subjects : [config.filter_subject];
  return filters.map(utf8ToLatin1);
}

/** The end of the pause in milliseconds since 1970, or 0. */
export function pauseEnd(config: ConsumerConfig): number {
  const end = parseTime(config.pause_until ?? "");
  return end === null ? 0 : Math.max(0, end.time + end.nanos / NANOS_PER_MILLI);
}

/** The percentage of acknowledgements to sample; NaN if `sample_freq` is not an integer. */
export function samplePercent({ sample_freq }: ConsumerConfig): number {
  if (sample_freq === "") return 0;
  return /^[+-]?\d{1,18}%?$/.test(sample_freq) ? Number.parseInt(sample_freq, 10) : Number.NaN;
}

/** An estimate of the memory that an idle consumer takes. */
export function consumerMemory(config: ConsumerConfig): number {
  const filters = filtersOf(config);
  const texts = 2 * heapBytes(config, true) + metadataMemory(config.metadata);
  return CONSUMER_BYTES + FILTER_BYTES * filters.length + indexBytes(filters) + texts;
}

/** A consumer from nats-server 2.9 or 2.10 lacks the API level in its metadata. */
export function isSameConfig(a: ConsumerConfig, b: ConsumerConfig): boolean {
  const textOf = (config: ConsumerConfig): string =>
    writeJson(CONSUMER_CONFIG.write(withRequiredLevel(config)));
  return textOf(a) === textOf(b);
}

/** The config with the API level that its members need in its metadata. */
export function withRequiredLevel(config: ConsumerConfig): ConsumerConfig {
  return { ...config, metadata: storedMetadata(config.metadata, requiredLevel(config)) };
}

function requiredLevel(config: ConsumerConfig): number {
  if (config.ack_policy === "flow_control") return 4;
  const hasPause = config.pause_until !== undefined && config.pause_until !== ZERO_TIME;
  return hasPause || config.priority_policy !== "none" ? 1 : 0;
}

/** A durable consumer that pushes one message at a time, as a device gets its commands. */
export function deliversCommands(config: ConsumerConfig): boolean {
  return (
    config.max_ack_pending === 1 &&
    config.ack_policy === "explicit" &&
    config.durable_name !== "" &&
    isPush(config)
  );
}
