/** The request that creates or resets a consumer at the origin, and its response. */
import {
  json,
  accountHash,
  appendHeader,
  getHeader,
  isValidLiteral,
  type Latin1,
  omitEmpty,
  utf8ToLatin1,
  writeJson,
} from "../../core/index.ts";
import { ApiError, apiError } from "../base/errors.ts";
import { headerOf, REQUIRED_API_LEVEL } from "../base/headers.ts";
import type { Inbound } from "../base/host.ts";
import { bodyTextOf } from "../base/messaging.ts";
import type { Origin } from "./origin.ts";
import type { Position } from "./position.ts";
import type { SourcingTarget } from "./target.ts";

const { bool, int, readStruct, string, struct, uint64 } = json;

const IDENTITY_HEADER = "Nats-Stream-Identity";
const SECOND = 1e9;
const MAX_DESCRIPTION_LENGTH = 1024;
const DIGITS = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/**
 * The API levels to try, in order. Level 5 detects a re-created origin, level 4 sources work queues
 * without loss, and 0 is for servers before 2.14.
 */
export const API_LEVELS = { source: [5, 4, 0], mirror: [4, 0] } as const;

/** An origin that has no levels refuses the echo for its body, which names no stream. */
const UNKNOWN_LEVEL = 9999;

export interface ConsumerRequest {
  readonly subject: Latin1;
  readonly reply: Latin1;
  readonly header: string;
  readonly body: string;
  readonly deliverSubject: Latin1;
}

/** The consumer that an origin has set up. */
export interface RemoteConsumer {
  readonly name: string;
  readonly deliverSubject: Latin1;
  /** The origin keeps a message until a flow control response confirms it. */
  readonly needsConfirmation: boolean;
  /** The origin knows the setting `sourcing`, so a further request starts this consumer again or makes another. */
  readonly isSourcing: boolean;
  /** It delivers the messages after this sequence; 0 if it has delivered some already. */
  readonly startsAfter: number;
  readonly pending: number;
  /** The time between its heartbeats, in milliseconds. */
  readonly heartbeat: number;
  readonly identity: string;
}

function unique({ host }: SourcingTarget): string {
  return Array.from(host.randomBytes(8), (byte) => DIGITS.charAt(byte % DIGITS.length)).join("");
}

/** The name that nats-server would choose. `isRepeated`: another source has the same origin name. */
export function consumerName(target: SourcingTarget, origin: Origin, isRepeated: boolean): string {
  const { name, bus, domain } = target;
  const hash = accountHash(`${name} ${bus.accountName}${domain === "" ? "" : ` ${domain}`}`);
  if (origin.kind === "mirror") return `JS_MIRROR_${hash}`;
  return `JS_SRC_${accountHash(isRepeated ? `${hash} ${origin.key}` : hash)}`;
}

export function replySubject(target: SourcingTarget, origin: Origin, consumer: string): Latin1 {
  const account = accountHash(target.bus.accountName);
  const scope = `${target.domain || "_"}.${account}.${origin.config.name}.${consumer}.`;
  return utf8ToLatin1(`$JSC.R.${target.replyV2 ? scope : ""}${unique(target)}`);
}

export function consumerRequest(
  target: SourcingTarget,
  origin: Origin,
  position: Position,
  level: number,
): ConsumerRequest {
  const { name: stream, consumer } = origin.config;
  let header = level === 0 ? "" : appendHeader("", REQUIRED_API_LEVEL, String(level));
  if (level === 5) header = appendHeader(header, IDENTITY_HEADER, position.identity);
  // The response to a reset has the identity only on request. A mirror warns if that has changed.
  else if (consumer) header = appendHeader(header, IDENTITY_HEADER, "");
  if (consumer) {
    const name = consumer.name ?? "";
    return {
      subject: origin.apiSubject(`CONSUMER.RESET.${stream}.${name}`, target.domain),
      reply: replySubject(target, origin, name),
      header,
      body: "",
      deliverSubject: utf8ToLatin1(consumer.deliver_subject ?? ""),
    };
  }
  // An older origin does not make the name unique itself.
  const name = level === 0 ? `${position.consumer}_${unique(target)}` : position.consumer;
  const deliverSubject = origin.deliverSubject(unique(target));
  const { filters } = origin;
  const filter = filters.length === 1 ? filters[0] : undefined;
  const scope = origin.kind === "mirror" ? "_nats.mirror" : "_nats.src";
  const config = {
    name,
    ...startOf(origin, position),
    ack_policy: "none",
    ack_wait: 22 * 3600 * SECOND,
    max_deliver: 1,
    filter_subject: filter,
    filter_subjects: filters.length > 1 ? filters : undefined,
    replay_policy: "instant",
    flow_control: true,
    deliver_subject: deliverSubject,
    idle_heartbeat: SECOND,
    inactive_threshold: 10 * SECOND,
    num_replicas: 0,
    ...routingOf(level),
    metadata: {
      [`${scope}.acc`]: target.bus.accountName,
      [`${scope}.domain`]: omitEmpty(target.domain),
      [`${scope}.stream`]: target.name,
    },
  };
  const create = `CONSUMER.CREATE.${stream}${filter === undefined ? "" : `.${name}.${filter}`}`;
  return {
    subject: origin.apiSubject(create, target.domain),
    reply: replySubject(target, origin, name),
    header,
    body: writeJson({ stream_name: stream, config, action: "" }),
    deliverSubject: utf8ToLatin1(deliverSubject),
  };
}

/**
 * A request that every origin refuses, so it changes nothing there. It has the subjects of the real
 * one, and needs no further permission. In a cluster, `direct` and `sourcing` decide whether the stream's
 * leader or the meta leader answers. The echo has those of the last request, which had this `level`.
 * Another server could answer sooner, or be out of reach while the stream works.
 */
export function echoRequest(
  target: SourcingTarget,
  origin: Origin,
  position: Position,
  level: number,
): ConsumerRequest {
  const body = origin.config.consumer ? "{}" : writeJson({ config: routingOf(level) });
  return { ...consumerRequest(target, origin, position, UNKNOWN_LEVEL), body };
}

const routingOf = (level: number) => ({ direct: true, sourcing: omitEmpty(level > 0) });

function startOf({ config }: Origin, { seq, since }: Position) {
  const first = seq > 0 ? seq + 1 : (config.opt_start_seq ?? 0);
  if (first > 0) return { deliver_policy: "by_start_sequence", opt_start_seq: first };
  const time = since || (config.opt_start_time ?? "");
  if (time !== "") return { deliver_policy: "by_start_time", opt_start_time: time };
  return { deliver_policy: "all" };
}

const RESPONSE = struct("consumer response", {
  error: struct("error", { code: int, err_code: int, description: string }),
  name: string,
  config: struct("config", {
    deliver_subject: string,
    ack_policy: string,
    idle_heartbeat: int,
    sourcing: bool,
  }),
  delivered: struct("delivered", { consumer_seq: uint64, stream_seq: uint64 }),
  num_pending: uint64,
});

export function readResponse(message: Inbound): RemoteConsumer | ApiError {
  const read = readStruct(bodyTextOf(message), RESPONSE);
  const {
    error,
    name = "",
    config,
    delivered,
    num_pending = 0,
  } = read.ok ? read.value : RESPONSE.zero();
  if (error?.code !== undefined) {
    const description = (error.description ?? "").slice(0, MAX_DESCRIPTION_LENGTH);
    return new ApiError(error.code, error.err_code ?? 0, description);
  }
  const deliverSubject = utf8ToLatin1(config?.deliver_subject ?? "");
  const identity = getHeader(headerOf(message), IDENTITY_HEADER) ?? "";
  const { consumer_seq = 0, stream_seq = 0 } = delivered ?? {};
  // These values go into protocol lines, headers and the store.
  const isSound =
    isValidLiteral(deliverSubject) &&
    !/[ \t\r\n]/.test(deliverSubject) &&
    /^\w{0,64}$/.test(identity) &&
    Number.isSafeInteger(stream_seq);
  if (!isSound) return apiError("sourceConsumerSetupFailed", "invalid consumer create response");
  return {
    name,
    deliverSubject,
    needsConfirmation: config?.ack_policy === "flow_control",
    isSourcing: config?.sourcing === true,
    startsAfter: consumer_seq === 0 ? stream_seq : 0,
    pending: num_pending,
    heartbeat: Math.min(config?.idle_heartbeat ?? 0, 60 * SECOND) / 1e6,
    identity,
  };
}
