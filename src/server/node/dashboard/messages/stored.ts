/** Reads stored messages for a viewer: streams and buckets through the JetStream API, and spools. */
import { isValidSubject, utf8Bytes } from "../../../../core/index.ts";
import type { MessageRow, MessageViews } from "../../../../monitoring/dashboard/message-views.ts";
import { MonitorError } from "../../../../monitoring/index.ts";
import { setImmediate } from "../../../../transports/timers.ts";
import { date } from "../../../clock.ts";
import { parseHeaders } from "../../../program/message.ts";
import type { ProgramSpool } from "../../../program/spools.ts";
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
}

/** One page of a stream. `shownAs` may change a message, or skip it by returning null. */
export async function streamPage(
  viewer: Viewer,
  { name, filter, from }: Selection,
  shownAs = (message: RawMessage): Promise<RawMessage | null> => Promise.resolve(message),
): Promise<MessageViews["stream"]> {
  if (!/^[^\s.*>]+$/.test(name))
    throw new MonitorError(400, `"${name}" is not a valid stream name`);
  if (!isValidSubject(filter)) throw new MonitorError(400, `"${filter}" is not a valid filter`);
  const { state } = await ask(viewer, `INFO.${name}`);
  const { messages = 0, first_seq: first = 0, last_seq: last = 0 } = state ?? {};
  const rows: MessageRow[] = [];
  let seq = Math.max(1, from);
  let bytes = 0;
  for (let reads = 0; seq <= last && reads < MAX_READS; reads++) {
    if (rows.length === PAGE_SIZE || bytes > MAX_READ_BYTES) break;
    const message = await read(viewer, name, { seq, next_by_subj: filter });
    seq = (message?.seq ?? last) + 1;
    bytes += message?.data.length ?? 0;
    const shown = message && (await shownAs(message));
    if (shown !== null) rows.push(messageRow(shown));
  }
  return { rows, messages, first, last, next: seq > last ? null : seq, pageSize: PAGE_SIZE };
}

/** One page of a bucket's keys with their current values, in the order of their last change. */
export function bucketPage(
  viewer: Viewer,
  { name, filter, from }: Selection,
): Promise<MessageViews["bucket"]> {
  const stream = `KV_${name}`;
  const latest = new Map<string, number | undefined>();
  // A mirror has the subjects of its origin, so the bucket's token is a wildcard.
  return streamPage(viewer, { name: stream, filter: `$KV.*.${filter}`, from }, async (message) => {
    const { subject, seq, headers } = message;
    const [operation] = headers.get("KV-Operation") ?? [];
    if (operation === "DEL" || operation === "PURGE" || headers.has("Nats-Marker-Reason"))
      return null;
    if (!latest.has(subject))
      latest.set(subject, (await read(viewer, stream, { last_by_subj: subject }))?.seq);
    return latest.get(subject) === seq
      ? { ...message, subject: subject.split(".").slice(2).join(".") }
      : null;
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
