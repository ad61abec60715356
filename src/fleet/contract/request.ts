/** The headers of a request and of its result. `docs/fleets/fleet-reference.md` describes them. */
import { type Millis, parseDuration } from "../../core/index.ts";

export const REQUEST_HEADER = "Frond-Request";
export const ATTEMPTS_HEADER = "Frond-Attempts";
export const TIMEOUT_HEADER = "Frond-Timeout";
/** With `true`, the request is done once a subscriber has it. */
export const NO_ANSWER_HEADER = "Frond-No-Answer";
export const TTL_HEADER = "Nats-TTL";
/** Repeats the TTL, because a stream with `subject_delete_marker_ttl` raises a short `Nats-TTL`. */
export const OWN_TTL_HEADER = "Frond-TTL";
/** The device adds it for the program: the latest start of the request, in RFC 3339 by the device's clock. */
export const DEADLINE_HEADER = "Frond-Deadline";

export const STATE_HEADER = "Frond-State";
/** Why a request is not done: the program's own text, or the device's. */
export const ERROR_HEADER = "Nats-Service-Error";
export const ERROR_CODE_HEADER = "Nats-Service-Error-Code";
/** The full size in bytes of an answer that was cut. */
export const TRUNCATED_HEADER = "Frond-Truncated";
/** Marks a further result: an answer that came after the request had ended without one. */
export const LATE_HEADER = "Frond-Late";
/** Marks a result that only the acknowledgement of an MQTT 3 client confirms. */
export const ACK_ONLY_HEADER = "Frond-Ack-Only";
/** Marks the result of a request with `Frond-No-Answer`. */
export const SENT_ONLY_HEADER = "Frond-Sent-Only";

const DEFAULT_ATTEMPTS = 3;
const DEFAULT_ANSWER_TIMEOUT: Millis = 600_000;

/** The states that a device publishes. The manager derives all others. */
export type ResultState = "done" | "failed" | "timeout" | "expired";

export interface RequestTerms {
  readonly id: string;
  readonly attempts: number;
  readonly timeout: Millis;
  readonly needsAnswer: boolean;
  /** Why the request is invalid, or "". */
  readonly fault: string;
}

export const isRequestId = (id: string): boolean => /^[\w-]{1,64}$/.test(id);

/** Reads seconds, or a duration such as `1m30s`. Returns 0 for anything else. */
function headerDuration(text: string): Millis {
  const time = /^\d+$/.test(text) ? 1000 * Number(text) : parseDuration(text);
  return typeof time === "number" && time > 0 ? time : 0;
}

/** 0 for none, and Infinity for `never`. */
export function readTtl(header: (name: string) => string | undefined): Millis {
  const text = header(OWN_TTL_HEADER) ?? header(TTL_HEADER);
  if (text === undefined) return 0;
  return text.toLowerCase() === "never" ? Infinity : headerDuration(text);
}

/** Null for a plain command. `header` returns the value of a header, if the command has it. */
export function readRequest(header: (name: string) => string | undefined): RequestTerms | null {
  const id = header(REQUEST_HEADER);
  if (id === undefined) return null;
  const needsAnswer = header(NO_ANSWER_HEADER)?.toLowerCase() !== "true";
  const count = header(ATTEMPTS_HEADER) ?? `${needsAnswer ? DEFAULT_ATTEMPTS : 1}`;
  const time = header(TIMEOUT_HEADER);
  const attempts = /^\d{1,9}$/.test(count) ? Number(count) : 0;
  const timeout = time === undefined ? DEFAULT_ANSWER_TIMEOUT : headerDuration(time);
  const faults = [
    !isRequestId(id) && `${REQUEST_HEADER} must have 1 to 64 letters, digits, - and _`,
    attempts === 0 && `${ATTEMPTS_HEADER} must be a whole number above 0`,
    timeout === 0 && `${TIMEOUT_HEADER} must be a duration such as 30s`,
  ];
  return {
    id,
    attempts,
    timeout,
    needsAnswer,
    fault: faults.find((fault) => fault !== false) ?? "",
  };
}
