/** Reads stored messages for a viewer: streams and buckets through the JetStream API, and spools. */
import { isValidSubject, utf8Bytes } from "../../../core/index.ts";
import type { MessageRow, MessageViews } from "../../../monitoring/dashboard/message-views.ts";
import { MonitorError } from "../../../monitoring/index.ts";
import { setImmediate } from "../../../transports/timers.ts";
import { date } from "../../../runtime/clock.ts";
import { parseHeaders } from "../../../runtime/program/message.ts";
import type { ProgramSpool } from "../../../runtime/program/spools.ts";
import { messageRow, PAGE_SIZE, type RawMessage } from "./message-row.ts";
import type { Viewer } from "./viewer.ts";

const NO_MESSAGE = 10_037;
/** A page ends early after this much reading, because old revisions and deleted keys are skipped. */
const MAX_READS = 1000;
const MAX_READ_BYTES = 16 * 1024 * 1024;

/** The members of the API's answers that are used here. */
interface Answer {
  readonly error?: { readonly err_code: number; readonly description: string };
  readonly streams?: readonly string[] | null;
  readonly state?: {
    readonly messages: number;
    readonly first_seq: number;
    readonly last_seq: number;
  };
  readonly message?: {
    readonly subject: string;
    readonly seq: number;
    readonly time: string;
    readonly hdrs?: string;
    readonly data?: string;
  };
}

async function ask(viewer: Viewer, verb: string, body: object = {}): Promise<Answer> {
  // Local answers arrive in microtasks, so a series of requests would keep sockets waiting.
  await new Promise<void>((resolve) => setImmediate(resolve));
  const answer = (await viewer.request(`$JS.API.STREAM.${verb}`, body)).json<Answer>();
  const { error } = answer;
  if (error === undefined || error.err_code === NO_MESSAGE) return answer;
  throw new MonitorError(400, error.description);
}

export async function streamNames(viewer: Viewer): Promise<MessageViews["streams"]> {
  return (await ask(viewer, "NAMES")).streams ?? [];
}

async function read(viewer: Viewer, stream: string, request: object): Promise<RawMessage | null> {
  const { message } = await ask(viewer, `MSG.GET.${stream}`, request);
  if (message === undefined) return null;
  const { subject, seq, time, hdrs = "", data = "" } = message;
  const headers = parseHeaders(Buffer.from(hdrs, "base64"));
  return { subject, seq, at: Date.parse(time), headers, data: Buffer.from(data, "base64") };
}

export interface Selection {
  readonly name: string;
  /** Subjects or keys, with wildcards. */
  readonly filter: string;
  /** The first sequence. */
  readonly from: number;
  /** If above 0, the page has the newest messages below this sequence, and `from` is ignored. */
  readonly before: number;
}

/** Reads the first matching message at or after a sequence. */
type Find = (seq: number) => Promise<RawMessage | null>;

async function* oldestFirst(find: Find, start: number, end: number): AsyncGenerator<RawMessage> {
  for (let seq = start; seq < end;) {
    const message = await find(seq);
    if (message === null) return;
    yield message;
    seq = message.seq + 1;
  }
}

/** The API searches only forwards, so this halves the range and skips each half without a match. */
async function* newestFirst(find: Find, start: number, end: number): AsyncGenerator<RawMessage> {
  const oldest = start < end ? await find(start) : null;
  if (oldest === null || oldest.seq >= end) return;
  const middle = end - Math.floor((end - oldest.seq) / 2);
  yield* newestFirst(find, middle, end);
  yield* newestFirst(find, oldest.seq + 1, middle);
  yield oldest;
}

function checkName(name: string, kind: string): void {
  if (!/^[^\s.*>]+$/.test(name))
    throw new MonitorError(400, `"${name}" is not a valid ${kind} name`);
}

function checkFilter(filter: string): void {
  if (!isValidSubject(filter)) throw new MonitorError(400, `"${filter}" is not a valid filter`);
}

/** One page of a stream. `shownAs` may change a message, or skip it by returning null. */
export async function streamPage(
  viewer: Viewer,
  { name, filter, from, before }: Selection,
  shownAs = (message: RawMessage): Promise<RawMessage | null> => Promise.resolve(message),
): Promise<MessageViews["stream"]> {
  checkName(name, "stream");
  checkFilter(filter);
  const { state } = await ask(viewer, `INFO.${name}`);
  const { messages = 0, first_seq: first = 0, last_seq: last = 0 } = state ?? {};
  const find: Find = (seq) => read(viewer, name, { seq, next_by_subj: filter });
  const isBackward = before > 0;
  // The range of sequences that the page covers, without `end`. A full page narrows it.
  let start = isBackward ? 1 : Math.max(1, from);
  let end = isBackward ? Math.min(before, last + 1) : last + 1;
  const rows: MessageRow[] = [];
  let [reads, bytes] = [0, 0];
  for await (const message of (isBackward ? newestFirst : oldestFirst)(find, start, end)) {
    const shown = await shownAs(message);
    if (shown !== null) rows.push(messageRow(shown));
    bytes += message.data.length;
    if (rows.length < PAGE_SIZE && ++reads < MAX_READS && bytes <= MAX_READ_BYTES) continue;
    if (isBackward) start = message.seq;
    else end = message.seq + 1;
    break;
  }
  const hasOlder = start > 1 && ((await find(1))?.seq ?? start) < start;
  const hasNewer = end <= last && (await find(end)) !== null;
  return {
    rows: isBackward ? rows.toReversed() : rows,
    messages,
    first,
    last,
    previous: hasOlder ? start : null,
    next: hasNewer ? end : null,
  };
}

/** One page of a bucket's keys with their current values, in the order of their last change. */
export function bucketPage(viewer: Viewer, selection: Selection): Promise<MessageViews["bucket"]> {
  checkName(selection.name, "bucket");
  checkFilter(selection.filter);
  const stream = `KV_${selection.name}`;
  // A mirror has the subjects of its origin, so the bucket's token is a wildcard.
  const filter = `$KV.*.${selection.filter}`;
  const latest = new Map<string, number | undefined>();
  return streamPage(viewer, { ...selection, name: stream, filter }, async (message) => {
    const { subject, seq, headers } = message;
    const [operation] = headers.get("KV-Operation") ?? [];
    if (operation === "DEL" || operation === "PURGE" || headers.has("Nats-Marker-Reason"))
      return null;
    if (!latest.has(subject))
      latest.set(subject, (await read(viewer, stream, { last_by_subj: subject }))?.seq);
    return latest.get(subject) === seq
      ? { ...message, subject: subject.split(".").slice(2).join(".") }
      : null;
  }).catch((error: unknown) => {
    if (!(error instanceof MonitorError)) throw error;
    const isMissing = error.message === "stream not found";
    throw isMissing ? new MonitorError(400, "bucket not found") : error;
  });
}

/** The oldest messages of a spool of the viewer's account, if the viewer may subscribe to them. */
export function spoolPage(viewer: Viewer, spool: ProgramSpool): MessageViews["spool"] {
  const oldest = spool.peek({ count: PAGE_SIZE });
  const rules = viewer.link.permissions?.subscribe;
  const isRestricted = rules !== undefined && (rules.hasAllow || rules.hasDeny);
  // MQTT's stored copies hold the payloads of other subjects, which the rules may forbid.
  const mayRead = (subject: string): boolean =>
    viewer.maySubscribe(subject) && !(isRestricted && subject.startsWith("$MQTT."));
  const rows = oldest
    .filter(({ subject }) => mayRead(subject))
    .map(({ seq, subject, age, header, payload }) =>
      messageRow({
        seq,
        subject,
        at: date() - age,
        headers: parseHeaders(utf8Bytes(header)),
        data: payload,
      }),
    );
  return { rows, messages: spool.msgs, hidden: oldest.length - rows.length };
}
