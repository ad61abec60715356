/**
 * Converts the progress of a nats-server session, which has a consumer for each subject, into that
 * of Frond's one consumer.
 */
import type { Task } from "../../core/index.ts";
import type { ConsumerPosition } from "../host.ts";
import type { Progress } from "../store/session-record.ts";

/** Limits the record's size. Further messages that were acknowledged out of order arrive again. */
const MAX_COPIES = 16_384;

interface Backlog extends Pick<Progress, "floor" | "sent" | "copies"> {
  /** For each filter, the sequence after which it still has messages to get. */
  readonly since: readonly number[];
}

/** The consumers of each filter, in the order of the record. A filter at QoS 0 has none. */
type Filters = readonly (readonly ConsumerPosition[])[];

export function* backlogOf(filters: Filters, lastSeq: number): Task<Backlog> {
  const since: number[] = [];
  for (const consumers of filters) {
    let first = lastSeq + 1;
    for (const one of consumers) first = Math.min(first, (yield* one.next(one.start)) || first);
    since.push(first - 1);
    yield;
  }
  const floor = since.reduce((a, b) => Math.min(a, b), lastSeq);
  const copies: [number, number, number][] = [];
  let sent = floor;
  for (const [at, consumers] of filters.entries())
    for (const consumer of consumers)
      for (let seq = since[at] ?? lastSeq; copies.length < MAX_COPIES;) {
        seq = yield* consumer.next(seq + 1);
        if (seq === 0 || seq > consumer.delivered) break;
        if (consumer.isPending(seq)) sent = Math.max(sent, seq);
        else copies.push([seq, yield* countCopies(filters.slice(0, at), since, seq), 0]);
        yield;
      }
  return { since, floor, sent, copies };
}

/** How many of the filters get a message. A copy's number is that of the copies before it. */
function* countCopies(filters: Filters, since: readonly number[], seq: number): Task<number> {
  let count = 0;
  for (const [at, consumers] of filters.entries())
    for (const consumer of seq > (since[at] ?? seq) ? consumers : [])
      if ((yield* consumer.next(seq)) === seq) count++;
  return count;
}
