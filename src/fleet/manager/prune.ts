/** Deletes the commands that devices have taken and, if asked, old results. */
import { COMMANDS_STREAM, RESULTS_STREAM, resultSubject } from "../contract/names.ts";
import { absentIf, clockOf, CODES, inParallel, type JetStreamApi, type StreamInfo } from "./api.ts";
import { type Consumers, filtersOf, readConsumers, receiversIn, takenUpTo } from "./consumers.ts";
import { badArgument } from "./errors.ts";
import { groupBy } from "./group-by.ts";
import { deleteCommands, recordAndDelete } from "./requests/cancel.ts";
import { type Command, type Entry, Ledger } from "./requests/ledger.ts";
import { type Note, recordSubject, writeNotes } from "./requests/records.ts";
import { findings, readCommands, survey, verdictOf } from "./requests/survey.ts";

const PARALLEL_PURGES = 16;

export interface PruneOptions {
  /** Also forgets the requests that ended at least this many milliseconds ago. Their IDs become free. */
  readonly results?: number | undefined;
}

export interface PruneReport {
  /** The numbers of commands that were deleted, and that no device has taken yet. */
  readonly deleted: number;
  readonly kept: number;
  /** The number of IDs whose results were deleted. */
  readonly forgotten: number;
  /** What could not be learned, in sentences. The commands of those devices were kept. */
  readonly gaps: string[];
}

interface Addressed extends Command {
  readonly names: readonly string[];
}

export async function prune(
  api: JetStreamApi,
  { results: age }: PruneOptions,
): Promise<PruneReport> {
  if (age !== undefined && !(age >= 0)) throw badArgument("--results must not be negative");
  const stream = await api.existingStream(COMMANDS_STREAM);
  const gaps: string[] = [];
  // A command that is still stored after its consumer has passed it was taken, and did not expire.
  const consumers = await readConsumers(api, stream.state.consumer_count, gaps);
  const receivers = receiversIn(stream.config, consumers);
  const commands = (await readCommands(api, stream, {})).map((one) => ({
    ...one,
    names: receivers(one.subject),
  }));
  const floors = new Map([...consumers].map(([name, info]) => [name, info ? takenUpTo(info) : 0]));
  const taken = commands.filter(
    ({ names, seq }) => names.length > 0 && names.every((name) => seq <= (floors.get(name) ?? 0)),
  );
  const left = new Set<Addressed>(commands);
  const remove = (chosen: readonly Addressed[]): Promise<number> =>
    removeCommands(api, consumers, left, chosen);
  const kept = commands.length - taken.length;
  const results = await api
    .stream(RESULTS_STREAM)
    .catch(taken.some(({ id }) => id !== "") ? null : absentIf(CODES.denied));
  if (results === null) return { deleted: await remove(taken), kept, forgotten: 0, gaps };
  const ledger = new Ledger(api, {});
  // The stored commands can be the proof that another request was never sent.
  await writeNotes(api, findings(ledger, await survey(api, ledger))).catch(() => null);
  const notesOf = ({ names, ...command }: Addressed): Note[] =>
    names
      .filter((name) => command.id !== "" && ledger.get(command.id, name)?.result === undefined)
      .map((name) => ({
        ...command,
        ...ledger.get(command.id, name)?.copies.get(command.seq),
        name,
        event: "taken",
      }));
  // The first two steps need no record, and make room for those of the third.
  let deleted = await remove(taken.filter((command) => notesOf(command).length === 0));
  const forgotten = age === undefined ? 0 : await forgetRequests(api, ledger, results, left, age);
  const open = taken.filter((command) => left.has(command));
  deleted += await recordAndDelete(api, open.flatMap(notesOf), () => remove(open));
  return { deleted, kept, forgotten, gaps };
}

/**
 * One purge deletes a device's oldest commands. It also moves the device's consumer, which could
 * then skip the commands of its other filters, so all other cases are deleted one by one.
 */
async function removeCommands(
  api: JetStreamApi,
  consumers: Consumers,
  left: Set<Addressed>,
  chosen: readonly Addressed[],
): Promise<number> {
  const singles = new Set(chosen);
  const blocked = new Set<string>();
  const purges = new Map<string, number>();
  for (const command of left) {
    const { names, seq } = command;
    const info =
      names.length === 1 && !blocked.has(names[0] as string) && consumers.get(names[0] as string);
    const [filter, ...more] = info ? filtersOf(info) : [];
    if (filter !== undefined && more.length === 0 && singles.delete(command))
      purges.set(filter, seq + 1);
    else for (const name of names) blocked.add(name);
  }
  let deleted = await deleteCommands(
    api,
    [...singles].map(({ seq }) => seq),
  );
  await inParallel([...purges], PARALLEL_PURGES, async ([filter, below]) => {
    const purged = await api.purge(COMMANDS_STREAM, filter, below);
    deleted += purged;
  });
  for (const command of chosen) left.delete(command);
  return deleted;
}

async function forgetRequests(
  api: JetStreamApi,
  ledger: Ledger,
  results: StreamInfo,
  left: ReadonlySet<Command>,
  age: number,
): Promise<number> {
  const found = await survey(api, ledger, true);
  const limit = Math.min(clockOf(found.stream)() - age, Date.parse(results.ts ?? "") || Infinity);
  const stored = new Set([...left].map(({ id }) => id));
  const hasEnded = (entry: Entry): boolean => {
    const { state, isPassing = false } = verdictOf(entry, found);
    const isOld = [entry.result, entry.plan, ...entry.copies.values()].every(
      (event) => (event?.time ?? 0) <= limit,
    );
    return isOld && !isPassing && state !== "waiting" && state !== "queued";
  };
  const old = [...groupBy(ledger.entries, ({ id }) => id)].filter(
    ([id, entries]) => !stored.has(id) && entries.every(hasEnded),
  );
  await inParallel(old, PARALLEL_PURGES, async ([id]) => {
    // A record without its results would give wrong states, so the record goes first.
    await api.purge(RESULTS_STREAM, recordSubject(id));
    await api.purge(RESULTS_STREAM, resultSubject("*", id));
  });
  return old.length;
}
