/** The warm-up of a load, which is counted in the servers' CPU time so that a busy machine does not shorten it. */
import { cpuSeconds } from "../lib/processes.mjs";

const MAX_STEPS = 30;

/**
 * @param {{ pids: number[], warmupSeconds: number, compiles?: boolean }} job
 *   A server that compiles no code while it runs gets one step.
 * @param {(seconds: number) => Promise<unknown>} apply
 */
export async function warmUp({ pids, warmupSeconds, compiles = true }, apply) {
  const targets = pids.map((pid) => cpuSeconds(pid) + (compiles ? warmupSeconds : 0));
  const isCold = () => pids.some((pid, i) => cpuSeconds(pid) < Number(targets[i]));
  for (let step = 0; step === 0 || (step < MAX_STEPS && isCold()); step++)
    await apply(warmupSeconds / 3);
}
