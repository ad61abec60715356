/** Writes the readings of a period as CSV, with one row for each value. Devices control subjects, fields and values. */
import { createHash } from "node:crypto";
import { printable } from "../../../core/index.ts";
import { clockOf, type JetStreamApi, type StreamInfo } from "../api.ts";
import { badArgument } from "../errors.ts";
import { scan } from "../scan.ts";
import type { Stored } from "../stored.ts";
import { decodeWhole, isNested, isNumber, NUMBER, parsed } from "./decode.ts";
import { noReadingsStream, streamsOf } from "./latest.ts";
import { firstSeqSince } from "./range.ts";

const HEADING = "time,device,subject,field,value,time_source\n";
const CHUNK = 2 ** 16;
/** A repeat is recognised among at least this many readings. */
const REPEAT_WINDOW = 50_000;
/** A reading with a longer path gets one row. Each of its values would repeat that path. */
const MAX_PATH = 200;
const JSON_TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*")|-?\d[\d.eE+-]*/g;
/** A spreadsheet that expects another separator also begins a cell after `;`, a tab or a line break. */
const FORMULA = new RegExp(
  String.raw`^(?=[\t\r]|[\s"]*[=+@＝＋－＠-])|(?<=[;\t\r\n])(?!${NUMBER}(?:[;\t\r\n]|$))(?=[ "]*[=+@-])`,
  "gi",
);

/** A date, or the milliseconds before the hub's present time. */
type Moment = Date | number;

export interface CsvQuery {
  readonly filter: string;
  readonly since?: Moment | undefined;
  /** Exclusive. */
  readonly until?: Moment | undefined;
  /** Gets a sentence for each stream that has removed the messages from the period's beginning. */
  readonly warn?: (text: string) => void;
}

function cell(text: string): string {
  if (/^\w[\w ./-]*$/.test(text)) return text;
  const safe = isNumber(text)
    ? text.trim()
    : text.replaceAll(/[^\t\r\n]+/g, (part) => printable(part)).replaceAll(FORMULA, "'");
  return /[",;\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

function valuesOf(payload: string, timeKey: string | undefined): [field: string, value: string][] {
  const whole = parsed(payload);
  if (!isNested(whole)) return [["value", typeof whole === "string" ? whole : payload.trim()]];
  // Numbers are read as text, because parsing rounds a long one.
  const exact = parsed(
    payload.replaceAll(JSON_TOKEN, (token, text?: string) => text ?? `"${token}"`),
  );
  const values: [string, string][] = [];
  const visit = (path: string, value: unknown): boolean => {
    if (path.length > MAX_PATH) return false;
    if (isNested(value))
      return Object.entries(value).every(([name, member]) => visit(`${path}.${name}`, member));
    values.push([path, `${(value as string | boolean | null) ?? ""}`]);
    return true;
  };
  const fits = Object.entries(exact as object)
    .filter(([name]) => timeKey === undefined || (name !== timeKey && name !== "time_uncertain"))
    .every(([name, value]) => visit(name, value));
  return fits && values.length > 0 ? values : [["value", fits ? "" : payload]];
}

class Rows {
  readonly #since: number;
  readonly #until: number;
  #recent = new Set<string>();
  #older = new Set<string>();

  constructor(since: number, until: number) {
    this.#since = since;
    this.#until = until;
  }

  *of(message: Stored): Generator<string> {
    const [{ stamp, time: own, stored, isUncertain }, payload, timeKey] = decodeWhole(message);
    const time = isUncertain ? stored : own;
    if (time < this.#since || time >= this.#until) return;
    if (stamp !== undefined && !isUncertain && this.#isRepeat(stamp, message)) return;
    const [, device = "", ...tokens] = message.subject.split(".");
    const start = `${new Date(time).toISOString()},${cell(device)},${cell(tokens.join("."))}`;
    const source = stamp === undefined || isUncertain ? "hub" : "device";
    if (payload === null) yield `${start},base64,${cell(message.data.toBase64())},${source}\n`;
    else
      for (const [field, value] of valuesOf(payload, timeKey))
        yield `${start},${cell(field)},${cell(value)},${source}\n`;
  }

  #isRepeat(stamp: string, { subject, data }: Stored): boolean {
    const key = createHash("sha256").update(`${subject} ${stamp} `).update(data).digest("binary");
    if (this.#recent.has(key) || this.#older.has(key)) return true;
    if (this.#recent.add(key).size === REPEAT_WINDOW)
      [this.#older, this.#recent] = [this.#recent, new Set()];
    return false;
  }
}

/** Null if the stream reaches back to `since`, or has never removed its first message. */
function shortfallOf({ config, state }: StreamInfo, since: number): string | null {
  if (state.first_seq <= (config.first_seq || 1)) return null;
  const name = printable(config.name);
  if (state.messages === 0) return `${name} has removed all of its readings`;
  const first = Date.parse(state.first_ts ?? "");
  if (!(first > since)) return null;
  return `The record begins at ${new Date(first).toISOString()}, later than this period: ${name} has removed the readings that arrived before that`;
}

/**
 * Resolves with the number of rows, which are in the order of arrival. It reads the next batch only when
 * `write` has taken the last. A backlog can arrive at any later time, so `until` saves no reading.
 */
export async function writeCsv(
  api: JetStreamApi,
  { filter, since = Infinity, until = -Infinity, warn }: CsvQuery,
  write: (text: string) => Promise<void>,
): Promise<number> {
  let [text, count] = [HEADING, 0];
  const flush = async (): Promise<void> => {
    await write(text);
    text = "";
  };
  for (const name of await streamsOf(api, filter)) {
    const stream = await api.stream(name);
    if (stream === null) throw await noReadingsStream(api, filter);
    const now = clockOf(stream)();
    const timeOf = (moment: Moment): number =>
      typeof moment === "number" ? now - moment : moment.getTime();
    if (timeOf(since) >= timeOf(until)) throw badArgument("--since must be before --until");
    const shortfall = since === Infinity ? null : shortfallOf(stream, timeOf(since));
    if (shortfall !== null) warn?.(shortfall);
    const [rows, batch] = [new Rows(timeOf(since), timeOf(until)), [] as Stored[]];
    const afterBatch = async (): Promise<void> => {
      for (const message of batch.splice(0))
        for (const row of rows.of(message)) {
          count++;
          if ((text += row).length >= CHUNK) await flush();
        }
      await flush();
    };
    const from = since === Infinity ? 1 : await firstSeqSince(api, stream, timeOf(since));
    const range = {
      stream: name,
      filter,
      from,
      to: stream.state.last_seq,
      withPayloads: true,
      isLarge: true,
      afterBatch,
    };
    await scan(api, range, (message) => batch.push(message));
    await afterBatch();
  }
  return count;
}
