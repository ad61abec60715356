/** The members of a stream's configuration, in the order of the wire. */
import { heapBytes, indexBytes, type Latin1, nodeBytes, writeJson } from "../../core/index.ts";
import {
  bool,
  type Decoded,
  duration,
  int32,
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
import { apiError } from "../base/errors.ts";
import { metadataMemory, storedMetadata } from "../base/names.ts";
import type { StoreSettings } from "../store/index.ts";

const STREAM_BYTES = 16 * 1024;
const INPUT_BYTES = 512;
const SOURCE_BYTES = 4096;

const SUBJECT_TRANSFORM = record("SubjectTransformConfig", { src: text, dest: text });

export const STREAM_SOURCE = record("StreamSource", {
  name: text,
  opt_start_seq: omit(uint64),
  opt_start_time: optional(time),
  filter_subject: omit(text),
  subject_transforms: omit(listOf(SUBJECT_TRANSFORM)),
  external: optional(record("ExternalStream", { api: text, deliver: text })),
  consumer: optional(
    record("StreamConsumerSource", { name: omit(text), deliver_subject: omit(text) }),
  ),
});

export const STREAM_CONFIG = record("StreamConfig", {
  name: text,
  description: omit(text),
  subjects: omit(listOf(text)),
  retention: oneOf(["limits", "interest", "workqueue"]),
  max_consumers: int64,
  max_msgs: int64,
  max_bytes: int64,
  max_age: duration,
  max_msgs_per_subject: int64,
  max_msg_size: omit(int32),
  discard: oneOf(["old", "new"], (given) => given.toLowerCase()),
  storage: oneOf(["file", "memory"]),
  num_replicas: int64,
  no_ack: omit(bool),
  duplicate_window: omit(duration),
  placement: optional(
    record("Placement", { cluster: omit(text), tags: omit(listOf(text)), preferred: omit(text) }),
  ),
  mirror: optional(STREAM_SOURCE),
  sources: omit(listOf(STREAM_SOURCE)),
  compression: oneOf(["none", "s2"]),
  first_seq: omit(uint64),
  subject_transform: optional(SUBJECT_TRANSFORM),
  republish: optional(
    record("RePublish", { src: omit(text), dest: text, headers_only: omit(bool) }),
  ),
  allow_direct: bool,
  mirror_direct: bool,
  discard_new_per_subject: omit(bool),
  sealed: bool,
  deny_delete: bool,
  deny_purge: bool,
  allow_rollup_hdrs: bool,
  consumer_limits: record("StreamConsumerLimits", {
    inactive_threshold: omit(duration),
    max_ack_pending: omit(int64),
  }),
  allow_msg_ttl: bool,
  subject_delete_marker_ttl: omit(duration),
  allow_msg_counter: omit(bool),
  allow_atomic: omit(bool),
  allow_msg_schedules: omit(bool),
  persist_mode: omit(oneOf(["default", "async"], (given) => given || "default")),
  allow_batched: omit(bool),
  metadata: omit(mapOf(text)),
});

export type StreamConfig = Decoded<typeof STREAM_CONFIG>;
export type StreamSource = Decoded<typeof STREAM_SOURCE>;
export type TransformConfig = Decoded<typeof SUBJECT_TRANSFORM>;

export function settingsOf(config: StreamConfig): StoreSettings {
  return { compress: config.compression === "s2", isAsync: config.persist_mode === "async" };
}

/** The number that `bounds.stream_inputs` limits. */
export function inputCount({ subjects, mirror, sources }: StreamConfig): number {
  const origins = mirror === undefined ? sources : [mirror, ...sources];
  return origins.reduce(
    (sum, origin) => sum + 1 + origin.subject_transforms.length,
    subjects.length,
  );
}

/** An estimate of the memory that an empty stream takes, with its subscriptions and sources. */
export function streamMemory(config: StreamConfig): number {
  const nodes = config.subjects.reduce((sum, subject) => sum + nodeBytes(subject as Latin1), 0);
  const parts = inputCount(config) * INPUT_BYTES + config.sources.length * SOURCE_BYTES;
  const texts = 2 * heapBytes(config) + metadataMemory(config.metadata);
  return STREAM_BYTES + parts + nodes + indexBytes(config.subjects) + texts;
}

/** It ignores the API level in the metadata, which streams from nats-server 2.9 and 2.10 lack. */
export function isSameConfig(a: StreamConfig, b: StreamConfig): boolean {
  const textOf = (config: StreamConfig): string =>
    writeJson(STREAM_CONFIG.write({ ...config, metadata: storedMetadata(config.metadata, 0) }));
  return textOf(a) === textOf(b);
}

/** Throws the general error for an invalid config. */
export function refuseIf(condition: boolean, reason: string): void {
  if (condition) throw apiError("streamInvalidConfig", reason);
}
