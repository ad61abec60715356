/** Withdraws requests that the hub has not sent, or that their device cannot receive. */
import { setTimeout as sleep } from "node:timers/promises";
import { inParallel } from "../../../runtime/in-parallel.ts";
import { COMMANDS_STREAM } from "../../../fleet/contract/names.ts";
import type { RequestRow } from "../../../fleet/contract/rows.ts";
import { CODES, hasCode, isFull, type JetStreamApi } from "../api.ts";
import { cannot, FleetError } from "../errors.ts";
import { nameIn } from "../subjects.ts";
import { someOf } from "../words.ts";
import { isOversized } from "./blocked.ts";
import { isAheadOfConsumer, isTaken, isUnsent } from "./judge.ts";
import { Ledger } from "./ledger.ts";
import { baselineOf, type Note, writeNotes } from "./records.ts";
import { noRequest } from "./results.ts";
import { rowsOf } from "./rows.ts";
import { type Case, casesOf, findings, survey, type Survey } from "./survey.ts";

const PARALLEL_DELETES = 64;
const PARALLEL_READS = 4;
const REPLICA_POLL = 100;

/** Resolves with the number of those that were still there. */
export async function deleteCommands(api: JetStreamApi, seqs: readonly number[]): Promise<number> {
  let deleted = 0;
  await inParallel(seqs, PARALLEL_DELETES, async (seq) => {
    try {
      await api.callWithRetries(`STREAM.MSG.DELETE.${COMMANDS_STREAM}`, { seq, no_erase: true });
      deleted++;
    } catch (error) {
      const isGone =
        hasCode(error, CODES.sequenceNotFound, CODES.noMessage) ||
        (hasCode(error, CODES.deleteFailed) && /no message|not found/.test(error.reason));
      if (!isGone) throw error;
    }
  });
  return deleted;
}

/**
 * Writes the notes before the deletion. In a full account, only the deletion makes room for them.
 * Resolves with null, and deletes nothing, if `FLEET_RESULTS` itself is full.
 */
export async function recordAndDelete(
  api: JetStreamApi,
  notes: readonly Note[],
  deletion: () => Promise<number>,
): Promise<number | null> {
  const refusal = await writeNotes(api, notes).then(
    () => null,
    (error: unknown) => (isFull(error) ? error : cannot("record the requests")(error)),
  );
  if (refusal !== null && !hasCode(refusal, CODES.accountFull)) return null;
  const deleted = await deletion();
  // The members of a cluster learn each other's usage with a delay.
  if (refusal !== null)
    await writeNotes(api, notes, CODES.accountFull).catch(cannot("record the deleted requests"));
  return deleted;
}

/** A consumer reads its own member's replica, which applies a deletion after the leader. */
async function awaitReplicas(api: JetStreamApi): Promise<void> {
  for (const end = performance.now() + api.timeout; performance.now() < end;) {
    const { cluster } = await api.existingStream(COMMANDS_STREAM);
    if (cluster?.replicas === undefined) return;
    await sleep(REPLICA_POLL);
    if (cluster.replicas.every(({ lag = 0, offline }) => lag === 0 || offline)) return;
  }
}

/** A request for a name that has never been a device was not sent either. */
const isStray = ({ consumer, report }: Case): boolean =>
  consumer === undefined && report === undefined;

/** With `force`, it also deletes the requests that were sent and not acknowledged, and that may still run. */
async function withdraw(api: JetStreamApi, ledger: Ledger, force = false): Promise<Survey> {
  const before = await survey(api, ledger);
  const stored = casesOf(before).filter(({ isStored }) => isStored);
  // A request on a shared subject is one message, which only all of its devices can give up.
  const isShared = ({ request }: Case): boolean =>
    ledger.scope.names !== undefined && nameIn(before.stream.config, request.subject) === undefined;
  const unacknowledged = new Set(
    stored.filter((one) => one.consumer && !isAheadOfConsumer(one) && !isTaken(one)),
  );
  const oversized = new Set<string>();
  const keyOf = ({ note }: Case): string => `${note.seq} ${note.name}`;
  await inParallel([...unacknowledged], PARALLEL_READS, async (one) => {
    if (await isOversized(api, one.report, one.note.seq)) oversized.add(keyOf(one));
  });
  const isStuck = (one: Case): boolean =>
    oversized.has(keyOf(one)) || (force && unacknowledged.has(one));
  // After a restore, it can be in doubt whether a request was sent before. It must still not be sent now.
  const kept = new Set(
    stored
      .filter((one) => isShared(one) || !(isAheadOfConsumer(one) || isStray(one) || isStuck(one)))
      .map(({ note }) => note.seq),
  );
  const chosen = stored.filter(({ note }) => !kept.has(note.seq));
  const marks = chosen.map((one): Note =>
    one.consumer && isUnsent(one) ? { ...one.note, consumer: baselineOf(one.consumer) } : one.note,
  );
  const stuck = new Set(chosen.filter(isStuck).map(keyOf));
  const seqs = new Set(marks.map(({ seq }) => seq));
  const needed = findings(ledger, before);
  const deletion = (): Promise<number> => deleteCommands(api, [...seqs]);
  // Stopping the request matters more than its record.
  if ((await recordAndDelete(api, needed, deletion)) === null) await deletion();
  if (chosen.length === 0) return before;
  await Promise.all([awaitReplicas(api), ledger.update()]);
  for (const mark of marks) ledger.apply(mark);
  // The hub may have sent a request between the survey and the deletion.
  const notes = casesOf(await survey(api, ledger, true))
    .filter((one) => seqs.has(one.note.seq) && !one.isStored && one.note.event === "sent")
    .map((one): Note => ({
      ...one.note,
      event: isUnsent(one) || isStray(one) || oversized.has(keyOf(one)) ? "cancelled" : "sent",
      withdrawn: stuck.has(keyOf(one)) || undefined,
    }));
  for (const note of notes) ledger.apply(note);
  // If a full stream refuses these, a reader still sees that the commands are gone and were not sent.
  await writeNotes(api, notes).catch(() => null);
  return survey(api, ledger, true);
}

export async function cancelRequest(
  api: JetStreamApi,
  id: string,
  force = false,
): Promise<RequestRow[]> {
  const ledger = new Ledger(api, { id, withAnswers: true });
  const found = await withdraw(api, ledger, force);
  if (ledger.entries.length === 0) throw noRequest(id, found);
  const left = casesOf(found).filter(({ isStored, consumer }) => isStored && consumer === null);
  if (left.length === 0) return rowsOf(ledger, found);
  throw new FleetError(
    "UNAVAILABLE",
    `cannot cancel the request to ${someOf(left.map(({ note }) => note.name))}: the hub cannot report on their consumers. Try again later`,
  );
}

/** Gives the requests of a device their last state, before its commands and its consumer are deleted. */
export async function cancelAllOf(api: JetStreamApi, name: string): Promise<void> {
  await withdraw(api, new Ledger(api, { names: [name] }));
}

/** Keeps the hub from sending a request to these devices, also if it has tried before. Returns those without a result. */
export async function cancelAt(
  api: JetStreamApi,
  id: string,
  names: readonly string[],
): Promise<Set<string>> {
  const ledger = new Ledger(api, { id, names });
  await withdraw(api, ledger, true);
  return new Set(ledger.open.map(({ name }) => name));
}
