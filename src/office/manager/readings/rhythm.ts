/** The rule for a silent sensor: its readings have had a rhythm or came around the clock, and the next one is overdue. */
import type { Millis } from "../../../core/index.ts";
import { isDiscovery } from "../../../fleet/contract/readings.ts";
import { type Decoded, trustedTime } from "./decode.ts";
import { DAY, type History, LastWeek, maySendAroundTheClock } from "./pauses.ts";
import { type Listed, type SilenceBudgets, SubjectReader } from "./subject-reader.ts";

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

/** A subject without a rhythm is silent after a day more than its longest pause, which may be a weekend. */
async function judgeByPauses(
  reader: SubjectReader,
  history: History,
  now: number,
): Promise<Verdict | null> {
  const dueAt = trustedTime(history.last) + DAY;
  if (now <= dueAt) return { until: dueAt };
  reader.endSamples();
  const pause = await new LastWeek(reader, history).longestPause();
  if (pause === null) return reader.isSpent ? null : { until: Infinity };
  return now <= dueAt + pause
    ? { until: dueAt + pause }
    : { interval: history.mean, until: Infinity };
}

/** Null if the budget is spent. A subject that is not overdue costs one read. */
export async function judgeSilence(
  budgets: SilenceBudgets,
  sensor: Listed & { readonly last: Decoded },
  now: number,
): Promise<Verdict | null> {
  const { count, last } = sensor;
  const reader = new SubjectReader(budgets, sensor, last);
  const first = await reader.next(1);
  if (first === null) return reader.isSpent ? null : { until: now };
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
  if (interval !== null)
    return now <= dueAt(interval) ? { until: dueAt(interval) } : { interval, until: Infinity };
  if (reader.isSpent) return null;
  const history = { first, last, mean };
  return maySendAroundTheClock(history, count)
    ? judgeByPauses(reader, history, now)
    : { until: Infinity };
}
