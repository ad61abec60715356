/** Answers `PROFILEZ`. Of Go's profiles, only `cpu` has an equivalent here. */
import { formatDuration, latin1, messageOf, type Millis, quoteText } from "../../core/index.ts";
import type { JsonObject } from "../../monitoring/index.ts";
import type { Members } from "./request.ts";

const MAX_DURATION: Millis = 15_000;
const NANOS_PER_MILLI = 1e6;

export interface Profiler {
  /** Resolves with a pprof file after `duration`. */
  profileCpu(duration: Millis): Promise<Uint8Array>;
}

/** The `data` of the answer. As in nats-server, errors are part of it. */
export async function profilez(request: Members, profiler: Profiler): Promise<JsonObject> {
  const { name = "" } = request;
  const duration = (request.duration ?? 0) / NANOS_PER_MILLI;
  const failure = (error: string): JsonObject => ({ profile: null, error });
  if (name === "") return failure("Profile name not specified");
  if (name !== "cpu") return failure(`Profile ${quoteText(name)} not found`);
  if (duration <= 0 || duration > MAX_DURATION) {
    return failure(`Duration ${formatDuration(duration)} should be between 0s and 15s`);
  }
  try {
    const bytes = await profiler.profileCpu(duration);
    return { profile: btoa(latin1(bytes, 0, bytes.length)), error: "" };
  } catch (error) {
    return failure(`Failed to start CPU profile: ${messageOf(error)}`);
  }
}
