/** The rule for a silent sensor: its readings have had a rhythm, and the next one is overdue. */
import type { Millis } from "../../../core/index.ts";
import { isDiscovery } from "../../../fleet/contract/readings.ts";
import type { StreamInfo } from "../api.ts";
import type { ReadBudget } from "./budget.ts";
import { type Decoded, trustedTime } from "./decode.ts";
import { SubjectReader } from "./subject-reader.ts";

/** No sensor is silent sooner, and no shorter history shows a rhythm. */
export const MIN_SILENCE: Millis = 60_000;
const SILENT_INTERVALS = 5;
/** Random events rarely pass these limits, but a sensor with jitter and a few lost readings does. */
const [SAMPLE, MIN_REGULAR, REGULAR_SHARE, TOLERANCE] = [16, 8, 3 / 4, 1.5];
/** The pauses between a few bursts, such as a dimmer's steps, take far more time than the bursts. */
const REGULAR_TIME_SHARE = 1 / 4;
/** A timer sends a heartbeat, so its intervals agree far more closely than random events do. */
const [MIN_HEARTBEATS, HEARTBEAT_TOLERANCE] = [5, 1.02];
/** Readings within this part of the mean interval count as one, such as a repeat or a moving shutter's positions. */
const BURST = 1 / 20;
const MAX_READS = 4 * SAMPLE;

export interface Listed {
  readonly stream: StreamInfo;
  readonly subject: string;
  readonly count: number;
}

export interface Verdict {
  /** Present if the subject is a silent sensor. */
  readonly interval?: Millis;
  /** The verdict holds until this time, or until the subject's next reading. */
  readonly until: number;
}

export const mayHaveRhythm = ({ subject, count }: Listed): boolean =>
  count > MIN_REGULAR && !isDiscovery(subject);

const sum = (intervals: readonly Millis[]): Millis => intervals.reduce((a, b) => a + b, 0);

/** The median of the intervals, or null if too few are near it. */
function steadyInterval(intervals: readonly Millis[]): Millis | null {
  const median = intervals.toSorted((a, b) => a - b)[intervals.length >> 1] ?? 0;
  const regular = intervals.filter((one) => one <= median * TOLERANCE && one >= median / TOLERANCE);
  const isSteady =
    regular.length >= Math.max(MIN_REGULAR, REGULAR_SHARE * intervals.length) &&
    sum(regular) >= REGULAR_TIME_SHARE * sum(intervals);
  return isSteady ? median : null;
}

/**
 * The longest interval of a sensor that also reports changes, or null. It must occur twice in a row,
 * unlike the night of a lamp with a timer. Lost heartbeats cause a few longer intervals.
 */
function heartbeatInterval(intervals: readonly Millis[], mean: Millis): Millis | null {
  const heartbeat = intervals.find((interval, i) => {
    const isEqual = (one = 0): boolean =>
      one <= interval * HEARTBEAT_TOLERANCE && one >= interval / HEARTBEAT_TOLERANCE;
    if (interval < mean || !isEqual(intervals[i + 1])) return false;
    const longer = intervals.filter((one) => one > interval * HEARTBEAT_TOLERANCE).length;
    const equal = intervals.filter((one) => isEqual(one)).length;
    return equal >= MIN_HEARTBEATS && equal >= REGULAR_SHARE * (equal + longer);
  });
  return heartbeat ?? null;
}

/** Null if the budget is spent. A subject that is not overdue costs one read. */
export async function judgeSilence(
  budget: ReadBudget,
  { stream, subject, count, last }: Listed & { readonly last: Decoded },
  now: number,
): Promise<Verdict | null> {
  const reader = new SubjectReader(budget, stream, subject, last.seq);
  const first = await reader.next(1);
  if (first === null) return budget.isSpent ? null : { until: now };
  const span = trustedTime(last) - trustedTime(first);
  if (span < MIN_SILENCE) return { until: Infinity };
  const mean = span / (count - 1);
  const dueAt = (interval: Millis): number => trustedTime(last) + SILENT_INTERVALS * interval;
  if (now <= dueAt(mean)) return { until: dueAt(mean) };

  const rhythmFrom = async (seq: number): Promise<Millis | null> => {
    await reader.readAhead(seq, MAX_READS + 1);
    const start = await reader.next(seq);
    const intervals: Millis[] = [];
    let [reading, time] = [start, start === null ? 0 : trustedTime(start)];
    for (let reads = 0; reading !== null && reads < MAX_READS; reads++) {
      const interval = trustedTime(reading) - time;
      if (interval >= BURST * mean) {
        time += interval;
        const steady = intervals.push(interval) === SAMPLE ? steadyInterval(intervals) : null;
        if (steady !== null) return steady;
      }
      reading = await reader.next(reading.seq + 1);
    }
    return steadyInterval(intervals.slice(0, SAMPLE)) ?? heartbeatInterval(intervals, mean);
  };
  if (count <= 2 * MAX_READS) await reader.readAhead(1, count);
  // The middle avoids both the trials of a new sensor and the gaps of a dying one.
  const middle = Math.floor((first.seq + last.seq) / 2);
  const interval = (count > SAMPLE ? await rhythmFrom(middle) : null) ?? (await rhythmFrom(1));
  if (interval === null) return budget.isSpent ? null : { until: Infinity };
  return now <= dueAt(interval) ? { until: dueAt(interval) } : { interval, until: Infinity };
}
