/** The JetStream settings of a fleet's streams, and of the consumer of each device. */
import type { Millis } from "../../core/index.ts";
import {
  ACK_WAIT,
  COMMANDS_STREAM,
  DEFAULT_MAX_AGE,
  deliverSubject,
  receiptSubject,
  RESULTS_STREAM,
  STATUS_STREAM,
  statusSubject,
} from "./names.ts";
import { MAX_STATUS_BYTES } from "./status.ts";

/** JetStream's durations are nanoseconds. */
export const NANOS = 1e6;

/** The stream's subjects are the fleet's own choice. */
export const COMMANDS_SETTINGS = {
  name: COMMANDS_STREAM,
  description: "The commands for the devices of a fleet",
  max_age: DEFAULT_MAX_AGE * NANOS,
  // A publisher gets an error from a full stream, which would otherwise drop commands unnoticed.
  discard: "new",
  allow_msg_ttl: true,
  allow_direct: true,
} as const;

/** Without a limit of its own or of its account, a stream of nats-server 2.15 allows 1,000 consumers. */
export const MAX_CONSUMERS = 100_000;

export const STATUS_SETTINGS = {
  name: STATUS_STREAM,
  description: "The last status of each device of a fleet",
  subjects: [statusSubject("*")],
  max_msgs_per_subject: 1,
  max_msg_size: MAX_STATUS_BYTES,
  allow_direct: true,
} as const;

/**
 * A device can make the hub publish a message without headers on any subject. The stream therefore has
 * no limit per subject and evicts nothing, so that such a message cannot displace a result or a record.
 */
export const RESULTS_SETTINGS = {
  name: RESULTS_STREAM,
  description: "The results of the requests to the devices of a fleet",
  subjects: ["fleet.result.>"],
  discard: "new",
  allow_direct: true,
} as const;

/** Results outlive their commands, so that a request that has expired still has a state. */
export const resultsMaxAge = (commands: Millis): Millis =>
  commands === 0 ? 0 : commands + DEFAULT_MAX_AGE;

/** What makes `FLEET_STATUS` tell each device the hub's time and the `max_age` of its commands. */
export const receiptSettings = (
  maxAge: Millis,
): { republish: { src: string; dest: string; headers_only: boolean } } => ({
  republish: {
    src: statusSubject("*"),
    dest: receiptSubject("{{wildcard(1)}}", maxAge),
    headers_only: true,
  },
});

export const consumerSettings = (name: string, filters: readonly string[]): object => ({
  durable_name: name,
  deliver_subject: deliverSubject(name),
  ...(filters.length === 1 ? { filter_subject: filters[0] } : { filter_subjects: filters }),
  ack_policy: "explicit",
  ack_wait: ACK_WAIT * NANOS,
  max_ack_pending: 1,
});
