/** Reads the facts about the requests of a ledger, and turns them into new notes. */
import { inParallel } from "../../../runtime/in-parallel.ts";
import { COMMANDS_STREAM } from "../../../fleet/contract/names.ts";
import { clockOf, type JetStreamApi, type StreamInfo } from "../api.ts";
import { type Consumers, readConsumers, readSomeConsumers, receiversIn } from "../consumers.ts";
import { readAt } from "../scan.ts";
import { readStatuses, skewOf } from "../statuses.ts";
import { nameIn } from "../subjects.ts";
import { type Command, commandOf, filterFor, scanCommands, scanSpans } from "./commands.ts";
import { type Facts, isTaken, isUnsent, judge, removalOf } from "./judge.ts";
import type { Entry, Ledger } from "./ledger.ts";
import { baselineOf, type Note } from "./records.ts";
import { searchCommands } from "./search.ts";

/**
 * The commands before and after the manager's own request that it searches for another client's use of
 * the same ID. The cost of a request thus does not grow with the stream.
 */
export const SHARED_ID_WINDOW = 1000;
const PARALLEL_READS = 64;
const NO_OTHERS: readonly number[] = [];

/** One copy of a request without a result. */
export interface Case extends Facts {
  readonly note: Note;
  others: readonly number[];
}

export interface Survey {
  readonly stream: StreamInfo;
  readonly cases: ReadonlyMap<Entry, readonly Case[]>;
}

interface Sources {
  readonly stream: StreamInfo;
  /** The hub's time before the commands were read. */
  readonly now: number;
  /** At least the commands of the open requests, by sequence. */
  readonly stored: ReadonlyMap<number, Command>;
  readonly consumers: Consumers;
  /** The requests whose deliveries have been counted before. A second count proves nothing more. */
  readonly counted?: WeakSet<Note>;
}

export const namesOf = (items: readonly { name: string }[]): string[] => [
  ...new Set(items.map(({ name }) => name)),
];

const copiesOf = (entries: readonly Entry[]): Note[] =>
  entries.flatMap(({ copies }) => [...copies.values()]);

/** Reads the commands of these notes that the stream still has. */
export async function readStored(
  api: JetStreamApi,
  stream: StreamInfo,
  notes: readonly Note[],
): Promise<Map<number, Command>> {
  const wanted = new Set(notes.map(({ seq }) => seq));
  const stored = new Map<number, Command>();
  const spans = notes.map(({ name, seq }) => ({ name, from: seq, to: seq }));
  const isFiltered = await scanSpans(api, stream, spans, (command) => {
    if (wanted.has(command.seq)) stored.set(command.seq, command);
  });
  const unseen = notes.filter(
    ({ event, seq }) =>
      isFiltered && event === "sent" && seq >= stream.state.first_seq && !stored.has(seq),
  );
  await inParallel(unseen, PARALLEL_READS, async ({ seq }) => {
    const message = await readAt(api, COMMANDS_STREAM, seq);
    if (message !== null) stored.set(seq, commandOf(message));
  });
  return stored;
}

/** Finds the requests that may lack a record. With `isRefresh`, it looks only for those that are planned. */
async function findRequests(
  api: JetStreamApi,
  ledger: Ledger,
  stream: StreamInfo,
  isRefresh: boolean,
): Promise<Command[]> {
  const {
    entries,
    scope: { id, names },
  } = ledger;
  const [filter, end] = [filterFor(stream, names), stream.state.last_seq];
  const isOurs =
    id !== undefined && entries.length > 0 && entries.every(({ plan }) => plan !== undefined);
  const found: Command[] = [];
  const visit = (command: Command): void => {
    if (command.id !== "" && command.id === (id ?? command.id)) found.push(command);
  };
  if (!isRefresh && !isOurs) {
    if (id !== undefined && filter === undefined) return searchCommands(api, stream, id);
    await scanCommands(api, stream, { filter }, visit);
    return found;
  }
  // A request that is only planned can be anywhere after its plan.
  const planned = ledger.open.flatMap(({ name, plan, copies }) =>
    plan && copies.size === 0 ? { name, from: plan.seq + 1, to: end } : [],
  );
  await scanSpans(api, stream, planned, visit);
  if (isRefresh) return found;
  const last = copiesOf(entries).reduce(
    (seq, note) => Math.max(seq, note.seq),
    entries[0]?.plan?.seq ?? 0,
  );
  const to = Math.min(end, last + SHARED_ID_WINDOW);
  await scanCommands(api, stream, { from: last + 1, to, filter, isOptional: true }, visit);
  return found;
}

export async function survey(
  api: JetStreamApi,
  ledger: Ledger,
  isRefresh = false,
): Promise<Survey> {
  await ledger.update();
  const stream = await api.existingStream(COMMANDS_STREAM);
  const now = clockOf(stream)();
  ledger.applyJournal(stream);
  const requests = await findRequests(api, ledger, stream, isRefresh);
  const stored = new Map(requests.map((command) => [command.seq, command]));
  const unread = copiesOf(ledger.open).filter(({ seq }) => !stored.has(seq));
  for (const [seq, command] of await readStored(api, stream, unread)) stored.set(seq, command);
  const consumers = await adoptRequests(api, ledger, stream, requests);
  if (ledger.entries.length > 0 && ledger.open.length === 0) return { stream, cases: new Map() };
  return readCases(api, ledger, { stream, now, stored, consumers });
}

/** Reads the facts that follow the commands and the consumers: the statuses, and then the results. */
export async function readCases(
  api: JetStreamApi,
  ledger: Ledger,
  sources: Sources,
): Promise<Survey> {
  const { stream, now, stored, consumers } = sources;
  const before = new Map(ledger.open.map((entry) => [entry, entry.copies.size]));
  const reports = await readStatuses(api, namesOf(ledger.open)).catch(() => null);
  await ledger.update();
  const caseOf = (entry: Entry, note: Note, i: number): Case => {
    const { id, name, plan } = entry;
    const command = stored.get(note.seq)?.id === id ? stored.get(note.seq) : undefined;
    const { seq, time, ttl, subject } = command ?? note;
    const { event, consumer = plan?.consumer, plain = plan?.plain, withdrawn } = note;
    // The facts say nothing about a request that was recorded after they were read.
    const isCovered = i < (before.get(entry) ?? 0);
    return {
      note,
      request: { id, name, event, seq, time, ttl, subject, consumer, plain, withdrawn },
      isStored: command !== undefined,
      needsAnswer: command?.needsAnswer,
      consumer: isCovered ? consumers.get(name) : null,
      report: reports && reports.get(name),
      others: NO_OTHERS,
      config: stream.config,
      isDateInDoubt: stream.expiry_delayed === true,
      now,
    };
  };
  const cases = new Map(
    ledger.open.map((entry) => [
      entry,
      [...entry.copies.values()].map((note, i) => caseOf(entry, note, i)),
    ]),
  );
  await addOtherCommands(api, sources, [...cases.values()].flat());
  return { stream, cases };
}

/** Returns a function that names the devices of a subject, even if they have no consumer. */
export function addresseesIn(
  { config }: StreamInfo,
  consumers: Consumers,
): (subject: string) => readonly string[] {
  const receivers = receiversIn(config, consumers);
  return (subject) => {
    const found = receivers(subject);
    return found.length > 0 ? found : [nameIn(config, subject) ?? subject];
  };
}

/** Adds the requests that have no record to the ledger, and reads the consumers of all open ones. */
async function adoptRequests(
  api: JetStreamApi,
  ledger: Ledger,
  stream: StreamInfo,
  requests: readonly Command[],
): Promise<Consumers> {
  const planned = new Set(
    ledger.entries.flatMap(({ id, plan, copies }) =>
      plan ? [...copies.keys()].map((seq) => `${seq} ${id}`) : [],
    ),
  );
  const foreign = requests.filter(({ seq, id }) => !planned.has(`${seq} ${id}`));
  if (foreign.length === 0) return readSomeConsumers(api, stream, namesOf(ledger.open));
  const { names } = ledger.scope;
  const consumers = await (names
    ? readSomeConsumers(api, stream, names)
    : readConsumers(api, stream, []));
  const addressees = addresseesIn(stream, consumers);
  for (const command of foreign)
    for (const name of addressees(command.subject)) ledger.adopt(command, name);
  return consumers;
}

/** Only a request that has left the stream unobserved needs them, so they are read only then. */
async function addOtherCommands(
  api: JetStreamApi,
  { stream, counted }: Sources,
  cases: readonly Case[],
): Promise<void> {
  const doubtful = cases.filter(
    (one) =>
      one.consumer &&
      !one.isStored &&
      one.note.event === "sent" &&
      counted?.has(one.note) !== true &&
      !isUnsent(one),
  );
  const spans = doubtful.map(({ request, consumer }) => ({
    name: request.name,
    from: (request.consumer?.[2] ?? 0) + 1,
    to: consumer?.delivered.stream_seq ?? 0,
  }));
  const receivers = receiversIn(
    stream.config,
    new Map(doubtful.map(({ note, consumer }) => [note.name, consumer ?? null])),
  );
  const seqs = new Map(namesOf(spans).map((name) => [name, new Set<number>()]));
  await scanSpans(api, stream, spans, ({ subject, seq }) => {
    for (const name of receivers(subject)) seqs.get(name)?.add(seq);
  });
  for (const { note } of doubtful) seqs.get(note.name)?.delete(note.seq);
  const others = new Map([...seqs].map(([name, own]) => [name, [...own]]));
  for (const one of doubtful) {
    one.others = others.get(one.note.name) ?? NO_OTHERS;
    counted?.add(one.note);
  }
}

export const casesOf = ({ cases }: Survey): Case[] => [...cases.values()].flat();

/** The notes that keep a state readable after the command or the consumer's position is gone. */
export function findings(ledger: Ledger, found: Survey): Note[] {
  return casesOf(found).flatMap((one): Note | Note[] => {
    const { note, request, consumer, config, now } = one;
    const { state } = judge(one);
    if (note.event !== "sent") return [];
    if (state === "expired" || state === "cancelled") return { ...note, event: state };
    const isFresh = now < removalOf(request, config) - skewOf(found.stream);
    if ((note.ttl > 0 || state === "lost") && isFresh && isTaken(one))
      return { ...note, event: "taken" };
    if (ledger.isRecorded(note)) return [];
    return consumer && isUnsent(one) ? { ...note, consumer: baselineOf(consumer) } : note;
  });
}
