/** Finds when offline devices last sent a reading. A device sends readings far more often than its status. */
import { inParallel } from "../../../runtime/in-parallel.ts";
import { READINGS_STREAM, readingsPrefix } from "../../../fleet/contract/readings.ts";
import { silenceOf, type StreamDevice } from "../../../fleet/contract/rows.ts";
import type { JetStreamApi } from "../api.ts";
import { ReadBudget } from "./budget.ts";

/** Every list makes these reads, and each answer includes a payload. */
const [MAX_DEVICES, MAX_BYTES] = [64, 2 ** 20];
const USUAL_SIZE = 2 ** 18;
/** A reading corrects the time by an hour at most, which matters only for a recent outage. */
const MAX_SILENCE = 86_400_000;

/** By name, for the devices that were seen most recently. It omits those that it cannot read. */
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
  const budget = new ReadBudget(api, MAX_DEVICES, MAX_BYTES);
  const times = new Map<string, number>();
  await inParallel(recent, budget.widthFor(USUAL_SIZE), async ({ name }) => {
    const last = await budget.one(READINGS_STREAM, { last_by_subj: `${readingsPrefix(name)}>` });
    if (last !== null) times.set(name, last.time);
  }).catch(() => {
    // A login may list the devices without the permission to read their readings.
  });
  return times;
}
