/** Fills in the members that a request leaves out of a consumer's configuration. */
import { NANOS_PER_SECOND } from "../base/constants.ts";
import { apiError } from "../base/errors.ts";
import type { AccountLimits, ServerLimits } from "../base/options.ts";
import type { StreamConfig } from "../stream/config.ts";
import { type ConsumerConfig, isPush } from "./config.ts";

const DEFAULT_ACK_WAIT = 30 * NANOS_PER_SECOND;
const DEFAULT_MAX_ACK_PENDING = 1000;
const DEFAULT_MAX_WAITING = 512;
const DEFAULT_PRIORITY_TIMEOUT = 120 * NANOS_PER_SECOND;
/** For consumers without a durable name. */
export const DEFAULT_INACTIVE_THRESHOLD = 5 * NANOS_PER_SECOND;
/** The default and shortest heartbeat of the ack policy `flow_control`. */
export const FLOW_CONTROL_HEARTBEAT = NANOS_PER_SECOND;

/** What a consumer's configuration is completed from and checked against. */
export interface ConfigContext {
  readonly stream: StreamConfig;
  readonly server: ServerLimits;
  readonly account: AccountLimits;
}

/** Members that are raised to a minimum, in the order in which pedantic mode reports them. */
const MINIMUMS = [
  ["max_deliver", -1],
  ["max_waiting", 0],
  ["max_ack_pending", -1],
  ["max_batch", 0],
  ["max_expires", 0],
  ["max_bytes", 0],
  ["idle_heartbeat", 0],
  ["inactive_threshold", 0],
  ["priority_timeout", 0],
] as const;

/** In pedantic mode, a value that would be corrected or taken from a limit is an error. */
export function withDefaults(
  given: ConsumerConfig,
  { stream, server, account }: ConfigContext,
  pedantic: boolean,
): ConsumerConfig {
  const config = { ...given };
  const correct = (member: NumericMember, value: number, complaint: string): void => {
    if (config[member] === value) return;
    if (pedantic) throw apiError("pedantic", complaint);
    config[member] = value;
  };
  for (const [member, minimum] of MINIMUMS) {
    const rule = minimum === 0 ? "must not be negative" : "must be set to -1";
    correct(member, Math.max(config[member], minimum), `${member} ${rule}`);
  }
  config.max_deliver ||= -1;
  if (!isPush(config)) config.max_waiting ||= DEFAULT_MAX_WAITING;
  if (config.ack_policy === "explicit" || config.ack_policy === "all") {
    config.ack_wait ||= DEFAULT_ACK_WAIT;
  }
  const firstWait = config.backoff[0] ?? config.ack_wait;
  correct("ack_wait", firstWait, "first backoff value has to equal batch AckWait");
  for (const member of ["max_ack_pending", "inactive_threshold"] as const) {
    const limit = stream.consumer_limits[member];
    if (config[member] !== 0) continue;
    if (limit < 0) config[member] = limit;
    else correct(member, limit, `${member} must be set if it's configured in stream limits`);
  }
  if (config.ack_policy !== "none") {
    const limits = [DEFAULT_MAX_ACK_PENDING, server.maxAckPending, account.maxAckPending];
    config.max_ack_pending ||= Math.min(...limits.filter((limit) => limit > 0));
  }
  if (!isPush(config) && config.max_batch === 0 && server.maxRequestBatch > 0) {
    const complaint = "max_request_batch must be set if it's JetStream limits are set";
    correct("max_batch", server.maxRequestBatch, complaint);
  }
  if (config.priority_policy === "pinned_client") {
    config.priority_timeout ||= DEFAULT_PRIORITY_TIMEOUT;
  }
  if (config.ack_policy === "flow_control" && !pedantic) {
    config.flow_control = true;
    config.idle_heartbeat ||= FLOW_CONTROL_HEARTBEAT;
  }
  return config;
}

type NumericMember = (typeof MINIMUMS)[number][0] | "ack_wait";
