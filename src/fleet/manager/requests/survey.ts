/** Reads the facts about the requests of a ledger, and turns them into rows and new notes. */
import { COMMANDS_STREAM } from "../../contract/names.ts";
import {
  ERROR_CODE_HEADER,
  ERROR_HEADER,
  STATE_HEADER,
  TRUNCATED_HEADER,
} from "../../contract/request.ts";
import type { RequestRow, RequestState } from "../../contract/rows.ts";
import { clockOf, inParallel, type JetStreamApi, type StreamInfo } from "../api.ts";
import { type Consumers, readConsumers, readSomeConsumers, receiversIn } from "../consumers.ts";
import { dateOf } from "../device-row.ts";
import { groupBy } from "../group-by.ts";
import { type Range, readMessage, scan, type Stored } from "../scan.ts";
import { readStatuses, skewOf } from "../statuses.ts";
import { commandSubjects, nameIn } from "../subjects.ts";
import { type Facts, isTaken, isUnsent, judge, removalOf, unknown, type Verdict } from "./judge.ts";
import { type Command, commandOf, type Entry, type Ledger } from "./ledger.ts";
import { baselineOf, type Note } from "./records.ts";

/** Of several copies of a request, the one that can still run, or may have run, decides. */
const PRECEDENCE: readonly RequestState[] = [
  "queued",
  "waiting",
  "unknown",
  "lost",
  "expired",
  "cancelled",
];
const REPORTED = ["done", "failed", "timeout", "expired"] as const;
/**
 * The commands before and after the manager's own request that it searches for another client's use of
 * the same ID. The cost of a request thus does not grow with the stream.
 */
export const SHARED_ID_WINDOW = 1000;
const PARALLEL_READS = 64;
const REPEAT = "Repeat the request with the same ID";

/** One copy of a request without a result. */
export interface Case extends Facts {
  readonly note: Note;
}

export interface Survey {
  readonly stream: StreamInfo;
  readonly cases: ReadonlyMap<Entry, readonly Case[]>;
}

export async function readCommands(
  api: JetStreamApi,
  stream: StreamInfo,
  range: Omit<Range, "stream">,
): Promise<Command[]> {
  const commands: Command[] = [];
  await scan(api, { stream: COMMANDS_STREAM, to: stream.state.last_seq, ...range }, (stored) =>
    commands.push(commandOf(stored)),
  );
  return commands;
}

/** A filter that covers the commands of these devices. */
export function filterFor(
  { config }: StreamInfo,
  names: readonly string[] = [],
): string | undefined {
  const filters = names.length === 1 ? commandSubjects(config, names[0] as string) : [];
  return filters.length === 1 ? filters[0] : undefined;
}

const lowest = (numbers: readonly number[]): number =>
  numbers.reduce((a, b) => Math.min(a, b), Infinity);

const highest = (numbers: readonly number[]): number => numbers.reduce((a, b) => Math.max(a, b), 0);

/** A request that is only planned can be anywhere after its plan. */
const sequencesOf = (entries: readonly Entry[]): number[] =>
  entries.flatMap(({ plan, copies }) =>
    copies.size > 0 || plan === undefined ? [...copies.keys()] : [plan.seq + 1, Infinity],
  );

/** With `isRefresh`, it does not search the command stream for further requests. */
function rangeOf(
  { scope, entries, open }: Ledger,
  { state }: StreamInfo,
  isRefresh: boolean,
): { from: number; to: number } {
  const seqs = sequencesOf(open);
  if (!isRefresh) {
    const isOurs =
      scope.id !== undefined &&
      entries.length > 0 &&
      entries.every(({ plan }) => plan !== undefined);
    const last = highest(sequencesOf(entries));
    seqs.push(...(isOurs ? [last + 1, last + SHARED_ID_WINDOW] : [1, Infinity]));
  }
  return { from: lowest(seqs), to: Math.min(state.last_seq, highest(seqs)) };
}

export async function survey(
  api: JetStreamApi,
  ledger: Ledger,
  isRefresh = false,
): Promise<Survey> {
  const { id, names } = ledger.scope;
  await ledger.update();
  const stream = await api.existingStream(COMMANDS_STREAM);
  const [{ config }, now] = [stream, clockOf(stream)()];
  const { from, to } = rangeOf(ledger, stream, isRefresh);
  const filter = filterFor(stream, names);
  const commands = await readCommands(api, stream, { from, to, filter });
  const requests = commands.filter(
    (command) => command.id !== "" && command.id === (id ?? command.id),
  );
  const stored = new Map(requests.map((command) => [command.seq, command]));
  // A filter misses the subjects that the fleet had before, and `last_seq` can be old during an election.
  const unseen = ledger.open
    .flatMap(({ copies }) => [...copies.values()])
    .filter(
      ({ event, seq }) =>
        event === "sent" && !stored.has(seq) && (filter !== undefined || seq > to),
    );
  await inParallel(unseen, PARALLEL_READS, async ({ seq }) => {
    const message = await readMessage(api, COMMANDS_STREAM, { seq });
    if (message !== null) stored.set(seq, commandOf(message));
  });
  const consumers = await adoptRequests(api, ledger, stream, requests);
  const before = new Set(
    ledger.open.flatMap(({ name, copies }) => [...copies.keys()].map((seq) => `${seq} ${name}`)),
  );
  const reports = await readStatuses(api, namesOf(ledger.open)).catch(() => null);
  await ledger.update();
  const caseOf = ({ name, plan }: Entry, note: Note): Case => {
    const command = stored.get(note.seq)?.id === note.id ? stored.get(note.seq) : undefined;
    const request = { ...plan, ...note, ...command, consumer: note.consumer ?? plan?.consumer };
    // The facts say nothing about a request that was recorded after they were read.
    const consumer = before.has(`${note.seq} ${name}`) ? consumers.get(name) : null;
    return {
      note,
      request,
      isStored: command !== undefined,
      consumer,
      report: reports && reports.get(name),
      others: [],
      config,
      now,
    };
  };
  const cases = new Map(
    ledger.open.map((entry) => [
      entry,
      [...entry.copies.values()].map((note) => caseOf(entry, note)),
    ]),
  );
  await addOtherCommands(api, stream, consumers, cases);
  return { stream, cases };
}

const namesOf = (items: readonly { name: string }[]): string[] => [
  ...new Set(items.map(({ name }) => name)),
];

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
    : readConsumers(api, stream.state.consumer_count, []));
  const receivers = receiversIn(stream.config, consumers);
  for (const command of foreign) {
    const found = receivers(command.subject);
    for (const name of found.length > 0
      ? found
      : [nameIn(stream.config, command.subject) ?? command.subject])
      ledger.adopt(command, name);
  }
  return consumers;
}

/** Only a request that has left the stream unobserved needs them, so they are read only then. */
async function addOtherCommands(
  api: JetStreamApi,
  stream: StreamInfo,
  consumers: Consumers,
  cases: Map<Entry, Case[]>,
): Promise<void> {
  const isDoubtful = (one: Case): boolean =>
    Boolean(one.consumer) && !one.isStored && one.note.event === "sent" && !isUnsent(one);
  const doubtful = [...cases.values()]
    .flat()
    .filter(isDoubtful)
    .map(({ request }) => request);
  if (doubtful.length === 0) return;
  const from = lowest(doubtful.map(({ consumer }) => consumer?.[2] ?? 0)) + 1;
  const commands = await readCommands(api, stream, {
    from,
    filter: filterFor(stream, namesOf(doubtful)),
  });
  const receivers = receiversIn(
    stream.config,
    new Map(doubtful.map(({ name }) => [name, consumers.get(name) ?? null])),
  );
  const byName = groupBy(
    commands.flatMap(({ subject, seq }) => receivers(subject).map((name) => ({ name, seq }))),
    ({ name }) => name,
  );
  for (const [entry, own] of cases) {
    const othersOf = ({ note }: Case): number[] =>
      (byName.get(entry.name) ?? []).map(({ seq }) => seq).filter((seq) => seq !== note.seq);
    cases.set(
      entry,
      own.map((one) => (isDoubtful(one) ? { ...one, others: othersOf(one) } : one)),
    );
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

function reportedVerdict({ headers }: Stored): Verdict {
  const state = REPORTED.find((one) => one === headers.get(STATE_HEADER));
  if (state === undefined)
    return unknown(`the device reports the state "${headers.get(STATE_HEADER)}"`);
  return { state, error: headers.get(ERROR_HEADER) ?? null };
}

export function verdictOf(entry: Entry, { cases }: Survey): Verdict {
  if (entry.result !== undefined) return reportedVerdict(entry.result);
  const [first] = (cases.get(entry) ?? [])
    .map(judge)
    .sort((a, b) => PRECEDENCE.indexOf(a.state) - PRECEDENCE.indexOf(b.state));
  const refusal = entry.plan?.error;
  return (
    first ??
    unknown(
      `${refusal === undefined ? "its sender has not finished" : `it was not sent: ${refusal}`}. ${REPEAT}`,
    )
  );
}

export function rowsOf(ledger: Ledger, found: Survey): RequestRow[] {
  const byText = new Intl.Collator("en", { numeric: true }).compare;
  const rows = ledger.entries.map((entry): RequestRow => {
    const { id, name, plan, copies, result } = entry;
    const { state, error } = verdictOf(entry, found);
    const [first = plan] = copies.values();
    const data = ledger.scope.withAnswers === true ? result?.data : undefined;
    return {
      id,
      name,
      state,
      answer: data === undefined ? null : Buffer.from(data).toString(),
      data,
      error,
      error_code: result?.headers.get(ERROR_CODE_HEADER),
      truncated: Number(result?.headers.get(TRUNCATED_HEADER)) || undefined,
      subject: first?.subject,
      sent: dateOf(first?.time ?? 0),
      finished: dateOf(result?.time ?? 0),
    };
  });
  return rows.sort((a, b) => byText(a.name, b.name));
}
