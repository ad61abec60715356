/** Creates the stream for a generated fleet's readings, with a size that fits the hub's disk. */
import { READINGS_STREAM } from "../../fleet/contract/readings.ts";
import { NANOS } from "../../fleet/contract/settings.ts";
import {
  absentIf,
  CODES,
  hasCode,
  type JetStreamApi,
  retrying,
  type StreamInfo,
} from "../manager/api.ts";
import { cannot } from "../manager/errors.ts";
import { readAccount } from "../manager/hub-checks.ts";
import type { StreamReport } from "../manager/index.ts";

const MAX_AGE = 30 * 86_400_000;
const SETTINGS = {
  name: READINGS_STREAM,
  description: "The readings of the devices of a fleet",
  subjects: ["telemetry.>"],
  storage: "file",
  retention: "limits",
  discard: "old",
  max_age: MAX_AGE * NANOS,
  // The hub keeps each ID of this window in memory.
  duplicate_window: 120_000 * NANOS,
  allow_direct: true,
};
/** The stream's description between the two steps, so that a repeat after an interruption does the second. */
const UNFINISHED = 'Repeat "frond fleet issue" to set the size of this stream';
const LARGEST = 2 ** 41;
export const SMALLEST = 2 ** 21;
/** The level of the JetStream API from which a stream takes batches. */
const BATCH_LEVEL = 4;

/**
 * An ordinary login cannot read the size of the hub's disk, but the hub refuses a stream that does not
 * fit. The stream gets half of the largest size that is accepted, which leaves room for requests and results.
 * Null if a stream for the readings exists.
 */
export async function ensureReadings(
  api: JetStreamApi,
  replicas: number,
): Promise<StreamReport | null> {
  const { name, description, subjects } = SETTINGS;
  try {
    const info =
      (await api.stream(name)) ??
      (await createLargest(api, replicas).catch(absentIf(CODES.subjectsOverlap)));
    if (info === null || !("description" in info.config) || info.config.description !== UNFINISHED)
      return null;
    const maxBytes = info.config.max_bytes / 2;
    const finished = { ...info.config, description, max_bytes: maxBytes };
    await api.updateStream(finished);
    return { name, action: "created", subjects, replicas, maxAge: MAX_AGE, maxBytes };
  } catch (error) {
    return cannot(`create ${name}`)(error);
  }
}

async function createLargest(api: JetStreamApi, replicas: number): Promise<StreamInfo> {
  const level = (await readAccount(api))?.api?.level ?? 0;
  const config = {
    ...SETTINGS,
    description: UNFINISHED,
    num_replicas: replicas,
    ...(level >= BATCH_LEVEL && { allow_batched: true }),
  };
  for (let size = LARGEST; ; size /= 2) {
    const info = await retrying(() =>
      api
        .call<StreamInfo>(`STREAM.CREATE.${config.name}`, { ...config, max_bytes: size })
        .catch((error: unknown) =>
          isTooLarge(error) && size > SMALLEST ? null : Promise.reject(error),
        ),
    );
    if (info !== null) return info;
  }
}

/** A cluster uses the same code for a member that is down, which is retried. */
const isTooLarge = (error: unknown): boolean =>
  hasCode(error, CODES.noStorage, CODES.maxBytesTooLarge) ||
  (hasCode(error, CODES.noPeers) && error.reason.includes("storage"));
