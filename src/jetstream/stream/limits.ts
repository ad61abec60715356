/** The limits on a stream's message count, size and history per subject. */
import { finish, type Latin1, latin1Bytes } from "../../core/index.ts";
import type { RemovalReason } from "./attachments.ts";
import type { Stream } from "./stream.ts";

function exceeds(value: number, limit: number): boolean {
  return limit > 0 && value > limit;
}

/** HOT PATH. Removes the oldest messages until `max_msgs` and `max_bytes` hold. */
export function enforceTotals(stream: Stream): void {
  const { store, config } = stream;
  // Such a stream refuses new messages instead, also after its limits were lowered.
  if (config.discard === "new") return;
  while (exceeds(store.messages, config.max_msgs) || exceeds(store.bytes, config.max_bytes)) {
    if (!stream.remove(store.firstSeq, "limits")) return;
  }
}

/** Removes the oldest messages of one subject until `keep` are left. */
export function trimSubject(
  stream: Stream,
  subject: Uint8Array,
  keep: number,
  reason: RemovalReason,
): void {
  const { store } = stream;
  for (;;) {
    const handle = store.findSubject(subject, 0, subject.length);
    if (handle === 0 || store.subjectCount(handle) <= keep) return;
    if (!stream.remove(store.subjectFirstSeq(handle), reason)) return;
  }
}

/** Applies every limit to what is stored, after a start or an update. */
export function enforceAllLimits(stream: Stream): void {
  const history = stream.config.max_msgs_per_subject;
  if (history > 0 && stream.store.messages > stream.store.numSubjects) {
    const overfull: Latin1[] = [];
    finish(
      stream.store.eachSubject(null, (subject, count) => {
        if (count > history) overfull.push(subject);
      }),
    );
    for (const subject of overfull) trimSubject(stream, latin1Bytes(subject), history, "limits");
  }
  enforceTotals(stream);
}
