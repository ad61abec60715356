/** Shows the progress of a long command on standard error. */
import type { FleetManager } from "../../../../../office/manager/index.ts";

export const CLEAR_LINE = "\r\u001b[K";
/** A terminal's line is rewritten. A log gets few lines, and none from a command of the usual length. */
const [TERMINAL_INTERVAL, LOG_INTERVAL] = [1000, 5000];

export async function withProgress<T>({ api }: FleetManager, work: Promise<T>): Promise<T> {
  const { stderr } = process;
  const interval = stderr.isTTY ? TERMINAL_INTERVAL : LOG_INTERVAL;
  let [dueAt, isShown] = [performance.now() + interval, false];
  api.onProgress = (step, share) => {
    if (performance.now() < dueAt) return;
    [dueAt, isShown] = [performance.now() + interval, stderr.isTTY];
    const text = `${step}: ${Math.floor(100 * share)} %`;
    stderr.write(stderr.isTTY ? CLEAR_LINE + text : `${text}\n`);
  };
  try {
    return await work;
  } finally {
    api.onProgress = undefined;
    if (isShown) stderr.write(CLEAR_LINE);
  }
}
