/** Answers `PROFILEZ`. Of Go's profiles, `cpu`, `heap` and `allocs` have an equivalent in V8. */
import { formatDuration, messageOf, type Millis, quoteText } from "../../core/index.ts";
import type { JsonObject } from "../../monitoring/index.ts";
import type { Members } from "./request.ts";

const MAX_DURATION: Millis = 15_000;
/** `nats` sends no duration for a memory profile, and waits 5 s for the answer. */
const MEMORY_DURATION: Millis = 2000;
const NANOS_PER_MILLI = 1e6;
const PROFILES = ["cpu", "heap", "allocs"] as const;
const GO_PROFILES = ["goroutine", "mutex", "threadcreate", "block"];

export type ProfileName = (typeof PROFILES)[number];

export interface Profiler {
  /** Resolves with a pprof file after `duration`. */
  profile(name: ProfileName, duration: Millis): Promise<Uint8Array>;
}

/** The `data` of the answer. As in nats-server, errors are part of it. */
export async function profilez(request: Members, profiler: Profiler): Promise<JsonObject> {
  const { name = "" } = request;
  const failure = (error: string): JsonObject => ({ profile: null, error });
  if (name === "") return failure("Profile name not specified");
  const subject = `Profile ${quoteText(name)}`;
  if (GO_PROFILES.includes(name))
    return failure(`${subject} error: Frond has no Go runtime; use cpu, heap or allocs`);
  const known = PROFILES.find((one) => one === name);
  if (known === undefined) return failure(`${subject} not found`);
  const asked = (request.duration ?? 0) / NANOS_PER_MILLI;
  const isValid = asked > 0 && asked <= MAX_DURATION;
  if (known === "cpu" && !isValid)
    return failure(`Duration ${formatDuration(asked)} should be between 0s and 15s`);
  try {
    const bytes = await profiler.profile(known, isValid ? asked : MEMORY_DURATION);
    return { profile: bytes.toBase64(), error: "" };
  } catch (error) {
    const start = known === "cpu" ? "Failed to start CPU profile" : `${subject} error`;
    return failure(`${start}: ${messageOf(error)}`);
  }
}
