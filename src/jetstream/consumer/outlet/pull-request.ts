/** Reads the body of a `CONSUMER.MSG.NEXT` request and checks it against the consumer's config. */
import { formatDuration } from "../../../core/index.ts";
import {
  bool,
  type Decode,
  type Decoded,
  duration,
  int64,
  record,
  text,
} from "../../base/codec.ts";
import { NANOS_PER_MILLI } from "../../base/constants.ts";
import { ApiError } from "../../base/errors.ts";
import type { ConsumerConfig } from "../config.ts";

const MAX_PRIORITY = 9;
const MAX_NAME_LENGTH = 32;

export const PULL_REQUEST = record("JSApiConsumerGetNextRequest", {
  batch: int64,
  expires: duration,
  no_wait: bool,
  max_bytes: int64,
  idle_heartbeat: duration,
  group: text,
  min_pending: int64,
  min_ack_pending: int64,
  id: text,
  priority: int64,
});

export type PullRequest = Readonly<Decoded<typeof PULL_REQUEST>>;

/** The request, or the status that refuses it. */
export function readPullRequest(
  body: string,
  config: ConsumerConfig,
  decode: Decode,
): PullRequest | string {
  const source = body.trim();
  if (!source.startsWith("{")) {
    const batch = /^[+-]?\d{1,18}$/.test(source) ? Number(source) : 1;
    const request = { ...PULL_REQUEST.zero(), batch };
    return limitRefusal(request, config) ?? request;
  }
  try {
    const request = decode(source, PULL_REQUEST);
    return (
      limitRefusal(request, config) ?? groupRefusal(request, config) ?? withShortNames(request)
    );
  } catch (cause) {
    if (!(cause instanceof ApiError)) throw cause;
    // The text may quote the request, and it becomes part of a header block.
    return badRequest(cause.message.replace("invalid JSON: ", "").replaceAll(/[^ -~]/g, "?"));
  }
}

/** A longer group is ignored and a longer id matches no pin, so a waiting request need not keep them. */
function withShortNames(request: PullRequest): PullRequest {
  const short = (name: string): string => (name.length > MAX_NAME_LENGTH ? "?" : name);
  return { ...request, group: short(request.group), id: short(request.id) };
}

function badRequest(reason: string): string {
  return `400 Bad Request - ${reason}`;
}

function limitRefusal(request: PullRequest, config: ConsumerConfig): string | null {
  const { max_batch, max_expires, max_bytes } = config;
  if (request.idle_heartbeat > 0 && request.idle_heartbeat * 2 > request.expires) {
    return badRequest("heartbeat value too large");
  }
  if (max_batch > 0 && request.batch > max_batch) {
    return `409 Exceeded MaxRequestBatch of ${max_batch}`;
  }
  if (max_expires > 0 && request.expires > max_expires) {
    return `409 Exceeded MaxRequestExpires of ${formatDuration(max_expires / NANOS_PER_MILLI)}`;
  }
  if (max_bytes > 0 && request.max_bytes > max_bytes) {
    return `409 Exceeded MaxRequestMaxBytes of ${max_bytes}`;
  }
  return null;
}

function groupRefusal(request: PullRequest, config: ConsumerConfig): string | null {
  const policy = config.priority_policy;
  if ((request.min_pending !== 0 || request.min_ack_pending !== 0) && policy !== "overflow") {
    return badRequest("Not a Overflow Priority consumer");
  }
  if (request.id !== "" && policy !== "pinned_client") {
    return badRequest("Not a Pinned Client Priority consumer");
  }
  if (request.priority < 0 || request.priority > MAX_PRIORITY) {
    return badRequest(`Priority must be between 0 and ${MAX_PRIORITY}`);
  }
  if (policy === "none") return null;
  if (request.group === "") return badRequest("Priority Group missing");
  return config.priority_groups.includes(request.group)
    ? null
    : badRequest("Invalid Priority Group");
}
