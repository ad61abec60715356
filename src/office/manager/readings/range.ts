/** Reads a subject's readings of a period for a chart: all of them, or a sample that is even in publish time. */
import type { JetStreamApi, StreamInfo } from "../api.ts";
import { ReadBudget } from "./budget.ts";
import { type Decoded, decodeReading, MAX_LEAD, trustedTime } from "./decode.ts";
import type { Sensor } from "./latest.ts";
import { type Point, pointOf } from "./recent.ts";

const [MAX_POINTS, MAX_CALLS, MAX_BYTES] = [2000, 600, 8 * 2 ** 20];
/** A slow line or a busy hub gives a smaller sample. */
const MAX_TIME = 20_000;

/** The sequences between two known readings that may hold further ones. */
interface Gap {
  readonly before: Decoded;
  readonly after: Decoded;
  readonly high: number;
  /** Its upper half was empty, so the rest may be too. */
  readonly mayBeEmpty?: boolean;
}

/**
 * No reading before the returned sequence was published at `since` or later. It bisects, because
 * nats-server 2.10 cannot search by time.
 */
export async function firstSeqSince(
  api: JetStreamApi,
  { config, state }: StreamInfo,
  since: number,
): Promise<number> {
  const budget = new ReadBudget(api, Infinity, Infinity);
  let [low, high] = [Math.max(1, state.first_seq), state.last_seq + 1];
  while (low < high) {
    const seq = Math.floor((low + high) / 2);
    const found = await budget.one(config.name, { seq, next_by_subj: ">" });
    if (found !== null && found.time < since - MAX_LEAD) low = found.seq + 1;
    else high = seq;
  }
  return low;
}

export async function readRange(
  api: JetStreamApi,
  sensor: Sensor,
  since: number,
): Promise<{ points: Point[]; isSampled: boolean }> {
  const { stream, subject, count, last } = sensor;
  const from = await firstSeqSince(api, stream, since);
  const budget = new ReadBudget(api, MAX_CALLS, MAX_BYTES);
  const query = { seq: from, next_by_subj: subject };
  // For a batch, the hub counts all matches in the range, so none is tried where it cannot suffice.
  const expected = (count * (last.seq - from)) / (last.seq - stream.state.first_seq + 1);
  const batch =
    expected > 2 * MAX_POINTS ? [] : await budget.batch(stream.config.name, query, MAX_POINTS);
  const first = batch[0] ?? (await budget.one(stream.config.name, query));
  const { readings, isSampled } =
    first === null || batch.some(({ seq }) => seq >= last.seq)
      ? { readings: batch.map(decodeReading), isSampled: false }
      : await sample(api, sensor, decodeReading(first), since);
  return { points: readings.filter((one) => trustedTime(one) >= since).map(pointOf), isSampled };
}

/** Always splits the longest gaps. Even steps in the sequence would miss a backlog, which arrives in one burst. */
async function sample(
  api: JetStreamApi,
  { stream, subject, last }: Sensor,
  first: Decoded,
  since: number,
): Promise<{ readings: Decoded[]; isSampled: boolean }> {
  const [budget, end] = [new ReadBudget(api, MAX_CALLS, MAX_BYTES), performance.now() + MAX_TIME];
  const readings = [first, last];
  const timeOf = (reading: Decoded): number => Math.max(since, trustedTime(reading));
  const lengthOf = ({ before, after }: Gap): number => Math.abs(timeOf(after) - timeOf(before));
  const split = async (gap: Gap): Promise<Gap[]> => {
    if (budget.isSpent) return [gap];
    const { before, after, high, mayBeEmpty = false } = gap;
    const seq = mayBeEmpty ? before.seq + 1 : Math.ceil((before.seq + high) / 2);
    const found = await budget.one(stream.config.name, { seq, next_by_subj: subject });
    if (found === null || found.seq > high) return [{ ...gap, high: seq - 1, mayBeEmpty: true }];
    const middle = decodeReading(found);
    readings.push(middle);
    return [
      { before, after: middle, high: seq - 1 },
      { before: middle, after, high },
    ];
  };
  for (let gaps: Gap[] = [{ before: first, after: last, high: last.seq - 1 }]; ;) {
    gaps = gaps
      .filter(({ before, high }) => before.seq < high)
      .sort((a, b) => lengthOf(b) - lengthOf(a));
    if (gaps.length === 0 || budget.isSpent || performance.now() > end)
      return {
        readings,
        isSampled: gaps.some(
          ({ before, after }) => Math.max(timeOf(before), timeOf(after)) > since,
        ),
      };
    gaps.push(...(await Promise.all(gaps.splice(0, budget.width).map(split))).flat());
  }
}
