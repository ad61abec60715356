/** The rules that a consumer's configuration must meet, in the order that nats-server checks. */
import {
  formatDuration,
  hasWildcard,
  isTextSubset,
  isValidSubject,
  some,
  type Task,
} from "../../core/index.ts";
import { MAX_DESCRIPTION_LENGTH, MAX_METADATA_SIZE, NANOS_PER_MILLI } from "../base/constants.ts";
import { apiError, type ApiErrorName } from "../base/errors.ts";
import { byteLength, isReservedDestination, isValidName, metadataSize } from "../base/names.ts";
import { parseTime } from "../base/time.ts";
import type { MessageStore } from "../store/index.ts";
import { type ConsumerConfig, filtersOf, isPush, samplePercent } from "./config.ts";
import { type ConfigContext, FLOW_CONTROL_HEARTBEAT } from "./defaults.ts";

const MIN_HEARTBEAT = 100 * NANOS_PER_MILLI;
const MIN_MAX_EXPIRES = NANOS_PER_MILLI;
const BAD_CHARACTERS = "can not contain '.', '*', '>', '\\', '/'";

/** Whether the rule is broken, the error, and the detail of its description. */
type Rule = readonly [isBroken: boolean, error: ApiErrorName, detail?: string | number];

export function isValidGroupName(name: string): boolean {
  return /^[a-zA-Z0-9/_=-]{1,16}$/.test(name);
}

/** Throws the error of the first rule that a config with its defaults breaks. */
export function* checkConfig(
  config: ConsumerConfig,
  context: ConfigContext,
  store: MessageStore,
): Task {
  enforce(generalRules(config, context));
  if (config.ack_policy === "flow_control") enforce(flowControlAckRules(config));
  enforce([
    [
      config.max_deliver !== -1 && config.backoff.length > config.max_deliver,
      "consumerMaxDeliverBackoff",
    ],
    [
      byteLength(config.description) > MAX_DESCRIPTION_LENGTH,
      "consumerDescriptionTooLong",
      MAX_DESCRIPTION_LENGTH,
    ],
  ]);
  enforce(isPush(config) ? pushRules(config, context) : pullRules(config, context));
  enforce(limitRules(config, context));
  yield* checkFilters(config, store);
  checkStart(config);
  enforce(remainingRules(config));
  enforce(priorityRules(config));
}

function enforce(rules: readonly Rule[]): void {
  const broken = rules.find(([isBroken]) => isBroken);
  if (broken !== undefined) throw apiError(broken[1], broken[2] ?? "");
}

function generalRules(config: ConsumerConfig, { stream }: ConfigContext): Rule[] {
  const isBadName = (name: string): boolean => name !== "" && !isValidName(name);
  return [
    [isBadName(config.name), "streamInvalidConfig", `consumer name ${BAD_CHARACTERS}`],
    [
      isBadName(config.durable_name),
      "streamInvalidConfig",
      `consumer durable name ${BAD_CHARACTERS}`,
    ],
    [config.num_replicas > stream.num_replicas, "consumerReplicasExceedsStream"],
    [config.num_replicas < 0, "replicasCountCannotBeNegative"],
    [config.backoff.some((wait) => wait < 0), "consumerBackOffNegative"],
    [config.ack_wait < 0, "consumerAckWaitNegative"],
  ];
}

function flowControlAckRules(config: ConsumerConfig): Rule[] {
  return [
    [!isPush(config), "consumerAckFCRequiresPush"],
    [!config.flow_control, "consumerAckFCRequiresFC"],
    [
      config.idle_heartbeat < FLOW_CONTROL_HEARTBEAT ||
        config.idle_heartbeat > 60 * FLOW_CONTROL_HEARTBEAT,
      "streamInvalidConfig",
      "flow control ack policy heartbeat needs to be between 1s and 1m0s",
    ],
    [config.max_ack_pending <= 0, "consumerAckFCRequiresMaxAckPending"],
    [config.ack_wait !== 0 || config.backoff.length > 0, "consumerAckFCRequiresNoAckWait"],
    [config.max_deliver > 0, "consumerAckFCRequiresNoMaxDeliver"],
  ];
}

function pushRules(config: ConsumerConfig, { stream }: ConfigContext): Rule[] {
  const { deliver_subject: subject, idle_heartbeat: heartbeat } = config;
  return [
    [hasWildcard(subject), "consumerDeliverToWildcards"],
    [!isValidSubject(subject) || isReservedDestination(subject), "consumerInvalidDeliverSubject"],
    [stream.subjects.some((stored) => isTextSubset(subject, stored)), "consumerDeliverCycle"],
    [config.max_waiting !== 0, "consumerPushMaxWaiting"],
    [
      config.max_ack_pending > 0 && config.ack_policy === "none",
      "consumerMaxPendingAckPolicyRequired",
    ],
    [heartbeat > 0 && heartbeat < MIN_HEARTBEAT, "consumerSmallHeartbeat"],
  ];
}

function pullRules(config: ConsumerConfig, { stream, server }: ConfigContext): Rule[] {
  return [
    [config.ack_policy === "none" && stream.retention === "workqueue", "consumerPullRequiresAck"],
    [config.rate_limit_bps > 0, "consumerPullWithRateLimit"],
    [config.idle_heartbeat > 0, "consumerHBRequiresPush"],
    [config.flow_control, "consumerFCRequiresPush"],
    [
      config.max_expires > 0 && config.max_expires < MIN_MAX_EXPIRES,
      "consumerMaxRequestExpiresTooSmall",
    ],
    atMost(config.max_batch, server.maxRequestBatch, "consumerMaxRequestBatchExceeded"),
  ];
}

function limitRules(config: ConsumerConfig, { stream, server, account }: ConfigContext): Rule[] {
  const { max_ack_pending, inactive_threshold } = stream.consumer_limits;
  const threshold = formatDuration(inactive_threshold / NANOS_PER_MILLI);
  return [
    atMost(config.max_ack_pending, server.maxAckPending, "consumerMaxPendingAckExcess"),
    atMost(config.max_ack_pending, account.maxAckPending, "consumerMaxPendingAckExcess"),
    atMost(config.max_ack_pending, max_ack_pending, "consumerMaxPendingAckExcess"),
    [
      inactive_threshold > 0 && config.inactive_threshold > inactive_threshold,
      "consumerInactiveThresholdExcess",
      threshold,
    ],
    [config.direct && !isPush(config), "consumerDirectRequiresPush"],
    [config.direct && config.durable_name !== "", "consumerDirectRequiresEphemeral"],
  ];
}

function atMost(value: number, limit: number, error: ApiErrorName): Rule {
  return [limit > 0 && value > limit, error, limit];
}

function* checkFilters(config: ConsumerConfig, store: MessageStore): Task {
  const filters = filtersOf(config);
  enforce([
    [
      config.filter_subject !== "" && config.filter_subjects.length > 0,
      "consumerDuplicateFilterSubjects",
    ],
    [filters.includes(""), "consumerEmptyFilter"],
    [!filters.every(isValidSubject), "streamInvalidConfig", "invalid subject"],
  ]);
  if (filters.length < 2) return;
  yield;
  const set = store.filter(filters);
  const isRepeated = set?.patterns.length !== filters.length;
  if (isRepeated || (yield* some(filters, (filter) => set.hasWiderThan(filter))))
    throw apiError("consumerOverlappingSubjectFilters");
}

function checkStart(config: ConsumerConfig): void {
  const policy = config.deliver_policy;
  const hasSequence = config.opt_start_seq > 0;
  const hasTime = config.opt_start_time !== undefined;
  const bySequence = policy === "by_start_sequence";
  const byTime = policy === "by_start_time";
  const hasFilter = filtersOf(config).length > 0;
  const faults = [
    [bySequence && !hasSequence, "start sequence is not set"],
    [byTime && !hasTime, "start time is not set"],
    // The doubled word is in the text of nats-server.
    [byTime && hasSequence, "start start sequence is also set"],
    [!bySequence && hasSequence, "start sequence is also set"],
    [!byTime && hasTime, "start time is also set"],
    [policy === "last_per_subject" && !hasFilter, "filter subject is not set"],
  ] as const;
  const prefix = `consumer delivery policy is deliver ${policy.replaceAll("_", " ")}, but optional`;
  enforce(
    faults.map(([isBroken, text]) => [isBroken, "consumerInvalidPolicy", `${prefix} ${text}`]),
  );
}

function remainingRules(config: ConsumerConfig): Rule[] {
  const percent = samplePercent(config);
  const sample = JSON.stringify(config.sample_freq.replace(/%$/, ""));
  const { name, durable_name: durable } = config;
  return [
    [
      Number.isNaN(percent),
      "consumerInvalidSampling",
      `strconv.Atoi: parsing ${sample}: invalid syntax`,
    ],
    [percent < 0, "consumerInvalidSampling", "<nil>"],
    [config.flow_control && config.idle_heartbeat === 0, "consumerWithFlowControlNeedsHeartbeats"],
    [durable !== "" && name !== "" && name !== durable, "consumerCreateDurableAndNameMismatch"],
    [
      metadataSize(config.metadata) > MAX_METADATA_SIZE,
      "consumerMetadataLength",
      `${MAX_METADATA_SIZE / 1024}KB`,
    ],
  ];
}

function priorityRules(config: ConsumerConfig): Rule[] {
  const groups = config.priority_groups;
  if (config.priority_policy === "none") {
    return [
      [groups.length > 0, "consumerPriorityGroupWithPolicyNone"],
      [config.priority_timeout > 0, "consumerPinnedTTLWithoutPriorityPolicyNone"],
    ];
  }
  const invalid = groups.find((group) => !isValidGroupName(group));
  return [
    [isPush(config), "consumerPushWithPriorityGroup"],
    [groups.length === 0, "consumerPriorityPolicyWithoutGroup"],
    [invalid === "", "consumerEmptyGroupName"],
    [invalid !== undefined, "consumerInvalidGroupName"],
  ];
}

/** Members that an update cannot change, with their names in the error. */
const FIXED_MEMBERS = [
  ["deliver_policy", "deliver policy"],
  ["mem_storage", "storage type"],
  ["direct", "direct"],
  ["sourcing", "sourcing"],
  ["opt_start_seq", "start sequence"],
  ["opt_start_time", "start time"],
  ["ack_policy", "ack policy"],
  ["replay_policy", "replay policy"],
  ["idle_heartbeat", "heart beats"],
  ["flow_control", "flow control"],
] as const;

/** `isBound` says whether the present deliver subject has a subscriber. */
export function checkUpdate(old: ConsumerConfig, next: ConsumerConfig, isBound: boolean): void {
  const comparable = (config: ConsumerConfig) => ({
    ...config,
    opt_start_time: JSON.stringify(parseTime(config.opt_start_time ?? "")),
  });
  const [before, after] = [comparable(old), comparable(next)];
  // A source that reconnects must not wait until its previous link has timed out.
  const isTaken = isBound && old.deliver_subject !== next.deliver_subject && !old.sourcing;
  enforce([
    ...FIXED_MEMBERS.map(([member, name]): Rule => [
      before[member] !== after[member],
      "consumerCreate",
      `${name} can not be updated`,
    ]),
    [!isPush(old) && isPush(next), "consumerCreate", "can not update pull consumer to push based"],
    [isPush(old) && !isPush(next), "consumerCreate", "can not update push consumer to pull based"],
    [
      old.durable_name !== "" && next.durable_name === "" && !old.sourcing,
      "consumerCreate",
      "durable name can not be updated",
    ],
    [isTaken, "consumerNameExist"],
    [old.max_waiting !== next.max_waiting, "consumerCreate", "max waiting can not be updated"],
  ]);
}
