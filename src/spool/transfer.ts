/** Copies messages from a spool that nobody runs into a running one, with their IDs and ages. */
import { StoredSubjects } from "./hub/stored-subjects.ts";
import type { SpoolQueue } from "./queue.ts";
import { SpoolRecord, URGENT } from "./record.ts";
import type { Spool } from "./spool.ts";
import { readTimes } from "./time/note.ts";

const BATCH_BYTES = 1024 * 1024;

/**
 * Copies one batch, and returns the last sequence of `source` that it covers, or 0 without room.
 * Half of each limit stays free, so that the copies cause no discards of new messages.
 */
export function copyOldest(source: SpoolQueue, target: Spool): number {
  const { queue, settings, index } = target;
  inheritStreams(source, target);
  while (index.scan());
  const [record, rival] = [new SpoolRecord(), new SpoolRecord()];
  const { spans } = readTimes(source.log);
  let last = 0;
  for (let bytes = 0; bytes < BATCH_BYTES && source.next(last + 1, record); last = record.seq) {
    const size = source.sizeOf(record.seq);
    const fits =
      isWithinHalf(queue.count + 1, settings.maxMsgs) &&
      isWithinHalf(queue.bytes + size, settings.maxBytes);
    if (!fits && queue.count > 0) break;
    bytes += size;
    const age = source.ageOf(record);
    const waiting = index.replacedSeq(record);
    if (settings.maxAge > 0 && age >= settings.maxAge) {
      queue.history.note("maxAge", 0, queue.date - age);
      target.countRemoval("maxAge");
    } else if (queue.has(waiting) && queue.read(waiting, rival) && queue.ageOf(rival) < age)
      target.countRemoval("replaced");
    else {
      const isMarked = record.wasServed(URGENT);
      if (isMarked) index.expectMarked();
      const seq = queue.appendCopy(record, age, spans.of(record.seq));
      // The other spool may have sent it, and a Frond stream drops only a marked repeat.
      queue.lastOfUnknownAge = seq;
      index.appended(record, seq, isMarked || index.isUrgent(record));
    }
  }
  if (last > 0) target.times?.clock.resume();
  return last;
}

const isWithinHalf = (amount: number, limit: number): boolean => limit === 0 || amount <= limit / 2;

/** A message that waited for a stream's acknowledgement must still wait for it. */
function inheritStreams(source: SpoolQueue, target: Spool): void {
  if (target.settings.confirm === "hub") return;
  const known = new StoredSubjects(source.log);
  for (const kind of ["listed", "acked"] as const)
    for (const subject of known.of(kind)) target.stored.add(kind, subject);
}
