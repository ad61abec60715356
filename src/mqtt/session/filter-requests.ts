/**
 * Applies the SUBSCRIBE or UNSUBSCRIBE packets that have arrived in a row as one change. Each change of
 * a persistent session waits for the disk, and many clients send one packet for each filter.
 */
import { each, type Latin1, type Procedure, type Task } from "../../core/index.ts";
import type { Subscribe } from "../packets/requests.ts";
import type { Granted, Session } from "./session.ts";

interface Answers {
  job<T>(task: Task<T>): Procedure<T>;
  subscribed(packetId: number, granted: Granted): Procedure;
  unsubscribed(packetId: number, codes: readonly number[]): void;
}

/** A group is read and answered without a pause, so its size is limited. */
const MAX_PACKETS = 256;

export class FilterRequests {
  /** Only one of these lists is in use. */
  readonly subscribes: Subscribe[] = [];
  readonly unsubscribes: { readonly packetId: number; readonly filters: readonly Latin1[] }[] = [];

  get isFull(): boolean {
    return this.subscribes.length + this.unsubscribes.length >= MAX_PACKETS;
  }

  *apply(session: Session, answers: Answers): Procedure {
    for (const group of yield* answers.job(withoutRepeats(this.subscribes)))
      for (const [i, granted] of (yield* session.subscribe(group)).entries())
        yield* answers.subscribed((group[i] as Subscribe).packetId, granted);
    if (this.unsubscribes.length === 0) return;
    const codes = yield* session.unsubscribe(this.unsubscribes.flatMap(({ filters }) => filters));
    let at = 0;
    for (const { packetId, filters } of this.unsubscribes)
      answers.unsubscribed(packetId, codes.slice(at, (at += filters.length)));
  }
}

/** A packet that repeats a filter starts a new group, so that each gets its retained messages with its own options. */
function* withoutRepeats(packets: readonly Subscribe[]): Task<Subscribe[][]> {
  const groups: Subscribe[][] = [];
  const lastUse = new Map<Latin1, number>();
  let start = 0;
  for (const [i, { filters }] of packets.entries())
    yield* each(filters, ({ filter }) => {
      const last = lastUse.get(filter) ?? -1;
      if (last >= start && last < i) groups.push(packets.slice(start, (start = i)));
      lastUse.set(filter, i);
    });
  return start < packets.length ? [...groups, packets.slice(start)] : groups;
}
