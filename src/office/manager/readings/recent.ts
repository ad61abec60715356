/**
 * Reads the newest readings of one subject for a chart. JetStream only reads forwards, and passes over
 * the messages of all other devices, so the part of the stream that the hub searches has a limit too.
 */
import type { JetStreamApi } from "../api.ts";
import type { Stored } from "../stored.ts";
import { ReadBudget } from "./budget.ts";
import { type Decoded, decodeReading } from "./decode.ts";
import type { Sensor } from "./latest.ts";

const [MAX_POINTS, MAX_CALLS, MAX_BYTES] = [2000, 300, 8 * 2 ** 20];
const [MAX_SEARCHED, MAX_SEARCHED_BYTES] = [1_000_000, 256 * 2 ** 20];

export type Point = Pick<Decoded, "seq" | "stamp" | "time" | "isUncertain" | "numbers">;

/** Consecutive readings that end before the subject's last one. */
interface Run {
  readonly messages: readonly Stored[];
  /** No reading is missing between the start of the search and the first message. */
  readonly isWhole: boolean;
}

export const pointOf = ({ seq, stamp, time, isUncertain, numbers }: Decoded): Point => ({
  seq,
  stamp,
  time,
  isUncertain,
  numbers,
});

/** Returns them in the stream's order. `known` is an earlier result, which is not read again. */
export async function readRecent(
  api: JetStreamApi,
  sensor: Sensor,
  known: readonly Point[] = [],
): Promise<Point[]> {
  const { last, count, stream } = sensor;
  const { messages: total, bytes, first_seq, last_seq } = stream.state;
  const next = (known.at(-1)?.seq ?? 0) + 1;
  if (next > last.seq) return known.slice(-count);
  const reach = Math.min(MAX_SEARCHED, Math.ceil((MAX_SEARCHED_BYTES * total) / bytes));
  const from = Math.max(first_seq, last.seq - reach, next);
  // For a batch, the hub counts the matches up to the end of the stream.
  const batched = last_seq - last.seq <= reach ? await inBatch(api, sensor, from) : null;
  const { messages, isWhole } = batched ?? (await oneByOne(api, sensor, from));
  const added = [...messages.map(decodeReading), last].map(pointOf);
  return [...(isWhole && from === next ? known : []), ...added].slice(-MAX_POINTS);
}

/** Null if the hub has no batches, or if the batch ends before the last reading. */
async function inBatch(api: JetStreamApi, sensor: Sensor, from: number): Promise<Run | null> {
  const { stream, subject, last } = sensor;
  const budget = new ReadBudget(api, MAX_CALLS, MAX_BYTES);
  const read = (seq: number, count: number): Promise<Stored[]> =>
    budget.batch(stream.config.name, { seq, next_by_subj: subject }, count);
  const wanted = Math.min(MAX_POINTS, Math.ceil(MAX_BYTES / 2 / last.size));
  // Bisects for a start from which between half and all of the wanted readings follow.
  let [low, high, start] = [from, last.seq, from];
  while (low < high) {
    const [first] = await read(start, 1);
    const count = Number(first?.headers.last("Nats-Num-Pending")) + 1;
    if (Number.isNaN(count)) return null;
    if (count > wanted) low = start + 1;
    else if (start === from || count >= wanted / 2) break;
    else high = start;
    start = Math.floor((low + high) / 2);
  }
  const messages = await read(start, wanted);
  if (!messages.some(({ seq }) => seq >= last.seq)) return null;
  return { messages: messages.filter(({ seq }) => seq < last.seq), isWhole: start === from };
}

/** Searches the newer half of each range first, so that a spent budget costs only the oldest readings. */
async function oneByOne(api: JetStreamApi, sensor: Sensor, from: number): Promise<Run> {
  const budget = new ReadBudget(api, MAX_CALLS, MAX_BYTES);
  const { stream, subject, last } = sensor;
  const newestFirst: Stored[] = [];
  const search = async (low: number, high: number): Promise<boolean> => {
    if (low > high) return true;
    if (budget.isSpent) return false;
    const first = await budget.one(stream.config.name, { seq: low, next_by_subj: subject });
    if (first === null || first.seq > high) return true;
    const middle = Math.floor((first.seq + high) / 2);
    const isWhole = (await search(middle + 1, high)) && (await search(first.seq + 1, middle));
    if (isWhole) newestFirst.push(first);
    return isWhole;
  };
  const isWhole = await search(from, last.seq - 1);
  return { messages: newestFirst.toReversed(), isWhole };
}
