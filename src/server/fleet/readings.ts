/** Shows a device's spool to its audits. */
import type { Readings } from "../../fleet/audit/audits.ts";
import type { AttachedSpool } from "../../runtime/spool/attached-spool.ts";
import { StorageError } from "../../storage/index.ts";

const pairsOf = (numbers: readonly number[]): [number, number][] =>
  Array.from({ length: numbers.length >> 1 }, (_, at) => [
    numbers[2 * at] ?? 0,
    numbers[2 * at + 1] ?? 0,
  ]);

export function readingsOf({ spool }: AttachedSpool): Readings {
  const { queue } = spool;
  return {
    lastSeq: queue.log.lastSeq,
    followsCrash: queue.history.followsCrash,
    get firstWaiting() {
      return queue.log.index.next(0) || Infinity;
    },
    history: (asked, isFull) => queue.history.report([queue.hidden, queue.waiting], asked, isFull),
    doubt: (from) => queue.history.doubt(from),
    repair({ run, after, date, ranges, unsure }, done) {
      // The spool's own folder may open later.
      if (queue.log.failure !== null) return done(null, 0);
      if (!queue.history.continuesRun(run))
        return done("the audit saw another disk of this device: repeat it", 0);
      if (queue.kept.time === 0)
        return done("the spool keeps no delivered readings: it needs keep_delivered", 0);
      const missing = { ranges: pairsOf(ranges), unsure: pairsOf(unsure), date };
      const ended = (error: Error | null, count: number): void => {
        const isClosed = error instanceof StorageError && error.code === "closed";
        done(isClosed ? null : (error?.message ?? ""), count);
      };
      spool.resend(missing, ended, after);
    },
  };
}
