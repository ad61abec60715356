/** Deletes the commands that devices have taken and, if asked, old results. */
import { headers } from "@nats-io/transport-node";
import { COMMANDS_STREAM, RESULTS_STREAM, resultSubject } from "../../fleet/contract/names.ts";
import { clockOf, CODES, hasCode, isFull, type JetStreamApi, type StreamInfo } from "./api.ts";
import { readConsumers } from "./consumers.ts";
import { badArgument, cannot } from "./errors.ts";
import { compactResults, type Cutoff, hasOpenResults } from "./history/compact.ts";
import { History } from "./history/history.ts";
import { TakenCommands } from "./history/taken.ts";
import { readAccount } from "./hub-checks.ts";
import { recordAndDelete } from "./requests/cancel.ts";
import { type Command, scanCommands } from "./requests/commands.ts";
import { journalOf, type Note, writeNotes } from "./requests/records.ts";
import { accountUse, NEARLY_FULL, streamShare } from "./storage-use.ts";

const PROBE_SUBJECT = resultSubject("frond/", "probe");

export interface PruneOptions {
  /** Also deletes the results of requests that ended everywhere this many milliseconds ago. Their IDs become free. */
  readonly results?: number | undefined;
  /**
   * With `results`, also deletes the old answers of requests that are still open at another device.
   * By default that happens only if their stream or the account is nearly full, or the hub has no room.
   */
  readonly includeOpen?: boolean | undefined;
}

export interface PruneReport {
  /** The numbers of commands that were deleted, and that no device has taken yet. */
  readonly deleted: number;
  readonly kept: number;
  /** The number of IDs whose results were deleted. */
  readonly forgotten: number;
  /** The number of deleted results whose ID is still open at another device. Their states remain. */
  readonly summarized?: number;
  /** The number of old results that were kept because their ID is still open. `includeOpen` deletes them. */
  readonly spared?: number;
  /** What could not be learned, in sentences. The commands of those devices were kept. */
  readonly gaps: string[];
}

export async function prune(
  api: JetStreamApi,
  { results: age, includeOpen }: PruneOptions,
): Promise<PruneReport> {
  if (age !== undefined && !(age >= 0)) throw badArgument("--results must not be negative");
  if (age === undefined && includeOpen === true)
    throw badArgument("--include-open needs --results");
  const stream = await api.existingStream(COMMANDS_STREAM);
  const gaps: string[] = [];
  const consumers = await readConsumers(api, stream, gaps);
  const taken = new TakenCommands(api, stream, consumers);
  const results = await api
    .stream(RESULTS_STREAM)
    .catch((error: unknown) => (hasCode(error, CODES.denied) ? error : Promise.reject(error)));
  if (results === null || results instanceof Error) {
    await scanCommands(api, stream, {}, (command) => taken.add(command));
    if (results !== null && taken.hasRequests) throw results;
    return { deleted: await taken.delete(), kept: taken.kept, forgotten: 0, gaps };
  }
  const cutoff: Cutoff = { time: clockOf(results)() - (age ?? 0), seq: results.state.last_seq + 1 };
  const history = new History(api, ({ seq, time }) => {
    if (time > cutoff.time) cutoff.seq = Math.min(cutoff.seq, seq);
  });
  const unanswered: { command: Command; name: string }[] = [];
  await history.update();
  const latest = await api.existingStream(COMMANDS_STREAM);
  await history.readCommands(latest, consumers, (command, isOpen) => {
    for (const name of taken.add(command)) if (isOpen) unanswered.push({ command, name });
  });
  // The stored commands can be the proof that another request was never sent.
  await writeNotes(api, await history.judge(latest)).catch(() => null);
  const notes = unanswered.flatMap(({ command, name }): Note | [] => {
    const note = history.get(command.id, name)?.copies.get(command.seq);
    return note === undefined ? [] : { ...note, event: "taken" };
  });
  // A command that needs a record stays until the other steps have made room for it.
  const held = await writeNotes(api, notes).then(
    () => [],
    (error: unknown) => (isFull(error) ? notes : cannot("record the requests")(error)),
  );
  // This comes before any deletion, which could take a full hub just below its limit.
  const deletesOpen =
    includeOpen ??
    (held.length > 0 ||
      (age !== undefined &&
        hasOpenResults(history, cutoff, taken.keptIds) &&
        (await needsRoom(api, latest, results))));
  const seqs = new Set(held.map(({ seq }) => seq));
  let deleted = await taken.delete(seqs);
  for (const { id } of held) taken.keptIds.add(id);
  await history.update();
  const {
    forgotten = 0,
    summarized = 0,
    spared = 0,
  } = age === undefined
    ? {}
    : await compactResults(api, history, cutoff, {
        storedIds: taken.keptIds,
        includeOpen: deletesOpen,
      });
  const rest = held.length === 0 ? 0 : await recordAndDelete(api, held, () => taken.delete());
  deleted += rest ?? 0;
  const kept = taken.kept + (rest === null ? seqs.size : 0);
  const open = { ...(summarized > 0 && { summarized }), ...(spared > 0 && { spared }) };
  return { deleted, kept, forgotten, ...open, gaps };
}

/** A journal shows that an earlier run has met a full stream, and has not finished. */
async function needsRoom(
  api: JetStreamApi,
  commands: StreamInfo,
  results: StreamInfo,
): Promise<boolean> {
  if (streamShare(results) >= NEARLY_FULL || journalOf(commands).length > 0) return true;
  const account = await readAccount(api);
  if (account && accountUse(account, results.config.num_replicas).share >= NEARLY_FULL) return true;
  // An account cannot read the server's own limit, so only a write shows that it is reached.
  return api.publish(PROBE_SUBJECT, "", headers()).then(() => false, isFull);
}
