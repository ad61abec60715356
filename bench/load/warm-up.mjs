/** The warm-up of a load, which follows the servers' CPU time so that a busy or slow machine does not shorten it. */
import { cpuSeconds, v8WorkerSeconds } from "../lib/processes.mjs";

const MAX_STEPS = 30;
/** A server still compiles while V8's background threads take more of its CPU time than this. */
const MAX_WORKER_SHARE = 0.1;
/** Those threads also collect garbage, which does not end. */
const MAX_COMPILING_STEPS = 18;

/**
 * @param {{ pids: number[], warmupSeconds: number, compiles?: boolean }} job
 *   A server that compiles no code while it runs gets one step.
 * @param {(seconds: number) => Promise<unknown>} apply
 */
export async function warmUp({ pids, warmupSeconds, compiles = true }, apply) {
  const targets = pids.map((pid) => cpuSeconds(pid) + (compiles ? warmupSeconds : 0));
  const isCold = () => pids.some((pid, i) => cpuSeconds(pid) < Number(targets[i]));
  const workerExcess = () =>
    pids.reduce((sum, pid) => sum + v8WorkerSeconds(pid) - MAX_WORKER_SHARE * cpuSeconds(pid), 0);
  for (let step = 1; step <= MAX_STEPS; step++) {
    const before = workerExcess();
    await apply(warmupSeconds / 3);
    const isCompiling = step < MAX_COMPILING_STEPS && workerExcess() > before;
    if (!isCold() && !isCompiling) return;
  }
}
