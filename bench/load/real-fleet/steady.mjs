/** Lets each device publish a reading a second, and measures the hub's CPU time and its disk's writes. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { diskCounters } from "../../lib/loop-device.mjs";
import { exactCpuSeconds } from "../../lib/processes.mjs";
import { startDevices, step, streamState } from "./phases.mjs";

/** In ms. V8 compiles the path of a reading during the warm-up. */
const FULL = { warmUp: 90_000, sample: 60_000, interval: 1000 };
/** The disk only needs to finish the writes of the start. */
const WRITES_ONLY = { ...FULL, warmUp: 35_000 };
const QUICK = { warmUp: 0, sample: 2000, interval: 100 };

/** @param {import("./phases.mjs").Job & { device: string, countsOnlyWrites: boolean }} job */
export async function run(job) {
  const { warmUp, sample, interval } = job.isQuick
    ? QUICK
    : job.countsOnlyWrites
      ? WRITES_ONLY
      : FULL;
  const devices = await startDevices(job, { processes: 0, movers: job.names.length, roundTrip: 0 });
  const stored = async () => Number((await streamState(job, "READINGS")).messages);
  const counters = () => ({ ...diskCounters(job.device), cpu: exactCpuSeconds(job.pid) });
  await step(devices, "keepReading", interval);
  await sleep(warmUp);
  // The devices count the readings, because a request to the hub would add to its CPU time.
  const [sentBefore, before] = [await step(devices, "readings"), counters()];
  await sleep(sample);
  const [readings, after] = [(await step(devices, "readings")) - sentBefore, counters()];
  const sent = await step(devices, "stopReading");
  await step(devices, "drain");
  const count = await stored();
  if (count !== sent) throw new Error(`the hub has ${count} of ${sent} readings`);
  for (const child of devices) child.removeAllListeners("exit").kill("SIGKILL");
  await Promise.all(devices.map((child) => once(child, "exit")));
  return {
    cpuMicros: (1e6 * (after.cpu - before.cpu)) / readings,
    bytes: (after.bytes - before.bytes) / readings,
    writes: (1000 * (after.writes - before.writes)) / sample,
    readings,
  };
}
