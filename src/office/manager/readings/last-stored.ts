/** Finds when offline devices last sent a reading. A device sends readings far more often than its status. */
import { inParallel } from "../../../runtime/in-parallel.ts";
import { READINGS_STREAM, readingsPrefix } from "../../../fleet/contract/readings.ts";
import { silenceOf, type StreamDevice } from "../../../fleet/contract/rows.ts";
import type { JetStreamApi } from "../api.ts";
import { readDirectly } from "../scan.ts";

/** Every list makes these reads, perhaps over a slow line, and each answer includes a payload. */
const [MAX_DEVICES, MAX_BYTES] = [64, 2 ** 16];
/** Any reading may be as large as `max_payload`, so few are asked for at once. */
const MAX_PARALLEL = 4;
/** A reading corrects the time by an hour at most, which matters only for a recent outage. */
const MAX_SILENCE = 86_400_000;

/**
 * By name, for the devices that were seen most recently. It omits those that it cannot read.
 * It uses only direct gets, which pause after a failure, because the login may not read readings.
 */
export async function lastStoredTimes(
  api: JetStreamApi,
  devices: readonly StreamDevice[],
  now: number,
): Promise<Map<string, number>> {
  const silence = (device: StreamDevice): number => silenceOf(device, now) ?? Infinity;
  const recent = devices
    .filter((device) => device.state === "offline" && silence(device) < MAX_SILENCE)
    .sort((a, b) => silence(a) - silence(b))
    .slice(0, MAX_DEVICES);
  const times = new Map<string, number>();
  let bytes = 0;
  const read = async ({ name }: StreamDevice): Promise<void> => {
    if (bytes >= MAX_BYTES) return;
    const query = { last_by_subj: `${readingsPrefix(name)}>` };
    await readDirectly(api, READINGS_STREAM, query, ({ time, size, headers }) => {
      times.set(name, time);
      bytes += size + headers.text.length;
      return false;
    });
  };
  // The first read shows whether the login may read, and whether readings are large.
  await inParallel(recent.slice(0, 1), 1, read);
  await inParallel(recent.slice(1), MAX_PARALLEL, read);
  return times;
}
