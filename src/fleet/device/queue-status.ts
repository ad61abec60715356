/** The members of a device's status that describe its queue. */
import type { Status } from "../contract/status.ts";
import { takenElsewhereAt } from "./other-stores.ts";
import type { CommandQueue } from "./queue.ts";

const MAX_LISTED_REQUESTS = 16;

const withoutZeros = (counts: Record<string, number>): Record<string, number> =>
  Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0));

export function commandLosses({ state, damaged }: CommandQueue): Record<string, number> {
  const { discarded_plain: plain, discarded_invalid: invalid, discarded_result: result } = state;
  return {
    max_age: state.discarded_max_age,
    ttl: state.discarded_ttl,
    damaged,
    ...withoutZeros({ plain, invalid, result, unfinished: state.discarded_unfinished }),
  };
}

/** An idle device builds its status every few seconds, which must not cost a pass over its queue. */
const lastOpen = new WeakMap<CommandQueue, { changes: number; seqs: number[] }>();

/** The stream sequences of the requests whose result the hub lacks, in order. */
function openRequests(queue: CommandQueue): number[] {
  const [last, { changes, commands, results }] = [lastOpen.get(queue), queue];
  if (last?.changes === changes) return last.seqs;
  const requests = [...commands.values()].filter(({ request }) => request !== null);
  const seqs = [...requests, ...results.values()]
    .map(({ streamSeq }) => streamSeq)
    .sort((a, b) => a - b);
  lastOpen.set(queue, { changes, seqs });
  return seqs;
}

export function queueStatus(queue: CommandQueue): Pick<Status, "commands" | "store"> {
  const { id, state, clock, commands } = queue;
  const [oldest] = commands.values();
  const all = openRequests(queue);
  // A request of unknown sequence could be any, so none is listed then.
  const open = all[0] === 0 ? [] : all.slice(0, MAX_LISTED_REQUESTS);
  const numbers = {
    seq: state.last_seq,
    seq_time: state.last_time,
    consumer_seq: state.consumer_seq,
    complete_after: state.complete_after,
    missed_at: Math.floor(takenElsewhereAt(state) / 1000),
    rewound_at: state.rewound_at,
    more_open: all.length - open.length,
  };
  return {
    ...(oldest && {
      commands: { msgs: commands.size, oldest_age: Math.floor(clock.ageOf(oldest) / 1000) },
    }),
    store: {
      id,
      ...withoutZeros(numbers),
      ...(open.length > 0 && { open }),
      ...(queue.isStandIn && { stand_in: true }),
    },
  };
}
