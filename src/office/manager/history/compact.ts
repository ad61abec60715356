/**
 * Deletes the old part of `FLEET_RESULTS` with one purge. An ID that is still open is first recorded
 * again at the stream's end, with the states of its finished devices, so that none of them is asked again.
 * If open IDs keep their answers, that purge stops at the first of them, and later IDs are deleted one by one.
 */
import { inParallel } from "../../../runtime/in-parallel.ts";
import { COMMANDS_STREAM, RESULTS_STREAM, resultSubject } from "../../../fleet/contract/names.ts";
import { isFull, type JetStreamApi, WIDEST_PURGE } from "../api.ts";
import { cannot } from "../errors.ts";
import type { Entry } from "../requests/ledger.ts";
import {
  encodeNotes,
  journalOf,
  type Note,
  type RecordText,
  recordSubject,
  saveJournal,
  writeRecord,
} from "../requests/records.ts";
import type { History } from "./history.ts";
import { purgeWidth } from "./taken.ts";
import type { Tally } from "./tally.ts";

const PARALLEL_PURGES = 16;

/** What is old: the time, and the sequence of the first message after it. */
export interface Cutoff {
  readonly time: number;
  seq: number;
}

export interface Compacted {
  /** The IDs that are free again. */
  readonly forgotten: number;
  /** The deleted results of the other IDs. */
  readonly summarized: number;
  /** The old results that open IDs have kept. */
  readonly spared: number;
}

/** The commands of `storedIds` are still in their stream. */
export async function compactResults(
  api: JetStreamApi,
  history: History,
  cutoff: Cutoff,
  { storedIds, includeOpen }: { storedIds: ReadonlySet<string>; includeOpen: boolean },
): Promise<Compacted> {
  const { kept, ended } = divide(history, cutoff, storedIds);
  const firstSpared = includeOpen
    ? undefined
    : kept.find((tally) => oldResultsOf(tally, cutoff) > 0);
  const seq = firstSpared?.first ?? cutoff.seq;
  const summarized = await purgeOldest(
    api,
    history,
    { ...cutoff, seq },
    { kept: kept.filter(({ first }) => first < seq), ended },
  );
  const rest = firstSpared === undefined ? [] : ended.filter(({ last }) => last >= seq);
  let done = 0;
  const purge = async ({ id, last }: Tally, name = "*"): Promise<void> => {
    await api.purge(RESULTS_STREAM, resultSubject(name, id), Math.min(last + 1, cutoff.seq));
    api.onProgress?.("Deleting results", ++done / rest.length);
  };
  // A hub finds a literal subject without reading the whole stream.
  const [single, shared] = [
    rest.filter(({ size }) => size === 1),
    rest.filter(({ size }) => size > 1),
  ];
  await inParallel(single, PARALLEL_PURGES, (one) =>
    purge(one, history.names[one.rows[0]?.device ?? -1]),
  );
  await inParallel(shared, purgeWidth(history.results.next - seq), (one) => purge(one));
  const old = kept.reduce((sum, tally) => sum + oldResultsOf(tally, cutoff), 0);
  return { forgotten: ended.length, summarized, spared: old - summarized };
}

/** Whether `includeOpen` would delete any further result. */
export const hasOpenResults = (
  history: History,
  cutoff: Cutoff,
  storedIds: ReadonlySet<string>,
): boolean =>
  divide(history, cutoff, storedIds).kept.some((tally) => oldResultsOf(tally, cutoff) > 0);

const oldResultsOf = ({ rows }: Tally, { seq }: Cutoff): number =>
  rows.filter(({ result }) => result > 0 && result < seq).length;

/** Deletes everything before the cutoff, and all records of `ended`. Resolves with the number of deleted results of `kept`. */
async function purgeOldest(
  api: JetStreamApi,
  history: History,
  cutoff: Cutoff,
  { kept, ended }: Record<"kept" | "ended", Tally[]>,
): Promise<number> {
  let [left, summarized] = [ended, 0];
  const purgeBelow = async (seq: number): Promise<void> => {
    // A record without its results would give wrong states, so the records go first.
    const divided = left.filter(
      ({ first, lastRecord }) => (first < seq || seq === cutoff.seq) && lastRecord >= seq,
    );
    await inParallel(divided, PARALLEL_PURGES, async ({ id, lastRecord }) => {
      await api.purge(RESULTS_STREAM, recordSubject(id), lastRecord + 1);
    });
    left = left.filter(({ first }) => first >= seq);
    await api.purge(RESULTS_STREAM, WIDEST_PURGE, seq);
  };
  const startOf = (i: number): number => kept[i]?.first ?? cutoff.seq;
  await purgeBelow(startOf(0));
  const freed = new Set(ended.map(({ id }) => id));
  const journal = journalOf(await api.existingStream(COMMANDS_STREAM));
  let unwritten = journal.filter(({ id }) => !freed.has(id));
  let hasJournal = journal.length > 0;
  for (const [i, tally] of kept.entries()) {
    summarized += oldResultsOf(tally, cutoff);
    // Skip the records that an interrupted run has left in the journal, or each interruption would add a copy.
    const records = summaryOf(history, tally, cutoff)
      .flatMap((notes) => encodeNotes(api, notes))
      .filter(({ id, text }) => !journal.some((old) => old.id === id && old.text === text));
    unwritten = await writeWhatFits(api, [...unwritten, ...records]);
    if (unwritten.length === 0) continue;
    await saveJournal(api, unwritten).catch(
      cannot(`record the open requests while ${RESULTS_STREAM} is full`),
    );
    hasJournal = true;
    await purgeBelow(startOf(i + 1));
    await api.purge(RESULTS_STREAM, resultSubject("*", tally.id), cutoff.seq);
  }
  if (kept.length > 0) await purgeBelow(cutoff.seq);
  if (hasJournal) await saveJournal(api, await writeWhatFits(api, unwritten));
  return summarized;
}

/** `kept` are the open IDs that have old messages, oldest first. */
function divide(
  history: History,
  { time, seq }: Cutoff,
  storedIds: ReadonlySet<string>,
): Record<"kept" | "ended", Tally[]> {
  const hasEnded = (entry: Entry): boolean => {
    const { state = "waiting", isPassing = false } = history.verdicts.get(entry) ?? {};
    const isOld = [entry.plan, ...entry.copies.values()].every((note) => (note?.time ?? 0) <= time);
    return isOld && !isPassing && state !== "waiting" && state !== "queued";
  };
  const [kept, ended]: [Tally[], Tally[]] = [[], []];
  for (const tally of history.tallies.values()) {
    const isOld =
      tally.time <= time && (tally.last < seq || tally.rows.every(({ result }) => result < seq));
    if (isOld && !storedIds.has(tally.id) && history.entriesOf(tally.id).every(hasEnded))
      ended.push(tally);
    else if (tally.first < seq) kept.push(tally);
  }
  return { kept: kept.sort((a, b) => a.first - b.first), ended };
}

/** The notes that replace the old messages of an ID, in groups that share most members. */
function summaryOf(history: History, tally: Tally, cutoff: Cutoff): Note[][] {
  const { id } = tally;
  const ended = new Map<string, Note[]>();
  for (const { device, state, result, seq, terms, isSummarized } of tally.rows) {
    const name = history.names[device] as string;
    const { subject = "", time = tally.time, digest } = tally.termsOf(terms, name) ?? {};
    const isUnsent = result === 0 && !isSummarized;
    const event = isUnsent && (state === "expired" || state === "cancelled") ? state : "taken";
    const pruned = isUnsent || result >= cutoff.seq ? undefined : state;
    const key = pruned ?? event;
    ended
      .getOrInsert(key, [])
      .push({ id, name, event, seq, time, ttl: 0, subject, digest, state: pruned });
  }
  // A note with a digest stands for its plan too.
  const open = history.entriesOf(id).flatMap(({ plan, copies }) =>
    copies.size === 0
      ? (plan ?? [])
      : [...copies.values()].map((note) => ({
          ...note,
          consumer: note.consumer ?? plan?.consumer,
          digest: plan?.digest,
          plain: plan?.plain,
        })),
  );
  return [...ended.values(), open];
}

/** Resolves with the records for which the hub has no room. */
async function writeWhatFits(
  api: JetStreamApi,
  records: readonly RecordText[],
): Promise<RecordText[]> {
  for (const [i, record] of records.entries()) {
    try {
      await writeRecord(api, record);
    } catch (error) {
      return isFull(error) ? records.slice(i) : cannot("record the open requests")(error);
    }
  }
  return [];
}
