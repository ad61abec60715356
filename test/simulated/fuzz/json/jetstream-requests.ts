/** Valid requests of the JetStream API with their schemas, and plausible values for their members. */
import type { JsonType } from "../../../../src/core/bytes/json-struct.ts";
import type { Json, JsonObject } from "../../../../src/core/bytes/json.ts";
import * as consumers from "../../../../src/jetstream/api/consumer-routes.ts";
import * as streams from "../../../../src/jetstream/api/stream-routes.ts";
import { PULL_REQUEST } from "../../../../src/jetstream/consumer/outlet/pull-request.ts";
import { RESET_REQUEST } from "../../../../src/jetstream/consumer/reset.ts";
import { RESTORE_REQUEST } from "../../../../src/jetstream/migration/restore.ts";
import { SNAPSHOT_REQUEST } from "../../../../src/jetstream/migration/snapshot.ts";
import { GET_REQUEST } from "../../../../src/jetstream/stream/get-request.ts";
import type { Random } from "../../../../src/testing/simulator/random.ts";
import type { Hints } from "../json-values.ts";

export const STREAMS = ["a", "b", "c"];
const FILTERS = ["a.x", "a.*", "a.>", "b.y", "b.*", "c.>", "*.x", ">"];
const TIMES = [
  "0000-01-01T00:00:00+23:59",
  "1969-12-31T23:59:59Z",
  "2020-02-29T12:00:00.5+01:00",
  "2262-04-12T00:00:00Z",
  "9999-12-31T23:59:59-23:59",
];
const DURATIONS = [1, 1e8, 1e9, 6e10, 2n ** 63n - 1n];
const SOURCES = STREAMS.map((name) => ({ name }));
const TRANSFORMS = [
  { src: "a.*", dest: "out.{{wildcard(1)}}" },
  { src: "*.*", dest: "b.{{partition(3,1,2)}}" },
  { src: ">", dest: "out.>" },
];
const each = (names: string, values: readonly Json[]): Hints =>
  Object.fromEntries(names.split(" ").map((name) => [name, values]));

export const HINTS: Hints = {
  ...each("filter filter_subject filter_subjects subjects_filter subject", FILTERS),
  ...each("last_by_subj next_by_subj multi_last", FILTERS),
  ...each("opt_start_time start_time up_to_time pause_until first_ts last_ts", TIMES),
  ...each("max_age duplicate_window idle_heartbeat expires", DURATIONS),
  ...each("subject_transform subject_transforms republish", TRANSFORMS),
  ...each("mirror sources", SOURCES),
  ...each("group priority_groups", ["g", "h"]),
  name: STREAMS,
  external: [{ api: "$JS.hub.API", deliver: "in" }],
  retention: ["limits", "interest", "workqueue"],
  discard: ["old", "new"],
  storage: ["file", "memory"],
  compression: ["none", "s2"],
  persist_mode: ["default", "async"],
  action: ["create", "update"],
  deliver_policy: ["all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject"],
  ack_policy: ["none", "all", "explicit", "flow_control"],
  replay_policy: ["instant", "original"],
  priority_policy: ["none", "overflow", "pinned_client", "prioritized"],
  sample_freq: ["100%", "50"],
};

/** Settings that are only valid together, so that single changes would rarely reach them. */
const STREAM_KINDS: JsonObject[] = [
  {},
  { storage: "memory" },
  { storage: "memory", retention: "interest" },
  { discard: "new", discard_new_per_subject: true, max_msgs_per_subject: 2 },
  { allow_msg_ttl: true, subject_delete_marker_ttl: 1e9, max_age: 1e8 },
  { subjects: undefined, mirror: { name: "a" } },
  { sources: [{ name: "b", subject_transforms: TRANSFORMS.slice(2) }] },
  { republish: { src: ">", dest: "out.>" } },
];
const CONSUMER_KINDS: JsonObject[] = [
  {},
  { deliver_subject: "out.push" },
  { deliver_subject: "out.push", flow_control: true, idle_heartbeat: 1e8 },
  { deliver_policy: "by_start_sequence", opt_start_seq: 2 },
  { deliver_policy: "by_start_time", opt_start_time: "2020-01-01T00:00:00Z" },
  { deliver_policy: "last_per_subject", filter_subjects: ["*.x", "*.y"] },
  { max_deliver: 3, backoff: [1e6, 1e7] },
  { priority_policy: "pinned_client", priority_groups: ["g"] },
];
const GETS: JsonObject[] = [
  { seq: 1 },
  { last_by_subj: "*.x" },
  { next_by_subj: ">", batch: 3 },
  { multi_last: [">"] },
  { start_time: "2020-01-01T00:00:00Z" },
];

/** Streams and consumers serve these subjects themselves, with any number of messages. */
export const ENDPOINTS = ["DIRECT.GET.*", "CONSUMER.MSG.NEXT.*.*", "CONSUMER.RESET.*.*"];

type Request = readonly [schema: JsonType<unknown>, valid: JsonObject];

/** By route. `current` has the configs that the server has accepted, by `STREAM` or `STREAM.CONSUMER`. */
export function validRequests(
  random: Random,
  [stream, consumer]: readonly [string, string],
  current: ReadonlyMap<string, JsonObject>,
): Record<string, Request> {
  const config = {
    name: stream,
    subjects: [`${stream}.>`],
    allow_direct: true,
    ...random.pick(STREAM_KINDS),
  };
  const ephemeral = { ack_policy: "explicit", ...random.pick(CONSUMER_KINDS) };
  const durable = { ...ephemeral, durable_name: consumer };
  const create = (own: JsonObject): Request => [
    consumers.CREATE_REQUEST,
    { stream_name: stream, config: own },
  ];
  return {
    "STREAM.CREATE.*": [streams.CONFIG_REQUEST, config],
    "STREAM.UPDATE.*": [streams.CONFIG_REQUEST, current.get(stream) ?? config],
    "STREAM.INFO.*": [streams.INFO_REQUEST, { subjects_filter: ">" }],
    "STREAM.NAMES": [streams.LIST_REQUEST, {}],
    "STREAM.LIST": [streams.LIST_REQUEST, {}],
    "STREAM.PURGE.*": [streams.PURGE_REQUEST, {}],
    "STREAM.MSG.GET.*": [GET_REQUEST, random.pick(GETS)],
    "STREAM.MSG.DELETE.*": [streams.DELETE_REQUEST, { seq: random.between(1, 10) }],
    "STREAM.SNAPSHOT.*": [SNAPSHOT_REQUEST, { deliver_subject: "out.snapshot" }],
    "STREAM.RESTORE.*": [RESTORE_REQUEST, { config, state: {} }],
    "CONSUMER.CREATE.*": create(ephemeral),
    "CONSUMER.CREATE.*.*": create(current.get(`${stream}.${consumer}`) ?? durable),
    "CONSUMER.CREATE.*.*.>": create({ ...durable, filter_subject: `${stream}.x` }),
    "CONSUMER.DURABLE.CREATE.*.*": create(durable),
    "CONSUMER.NAMES.*": [consumers.PAGE_REQUEST, {}],
    "CONSUMER.LIST.*": [consumers.PAGE_REQUEST, {}],
    "CONSUMER.PAUSE.*.*": [consumers.PAUSE_REQUEST, {}],
    "CONSUMER.UNPIN.*.*": [consumers.UNPIN_REQUEST, { group: "g" }],
    "DIRECT.GET.*": [GET_REQUEST, random.pick(GETS)],
    "CONSUMER.MSG.NEXT.*.*": [PULL_REQUEST, { batch: 2, expires: 1e9 }],
    "CONSUMER.RESET.*.*": [RESET_REQUEST, { seq: 1 }],
  };
}
