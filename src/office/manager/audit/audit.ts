/** Compares the history of each device with the readings at the hub. `docs/internals/audit.md` has the design. */
import type { AuditRow, UnknownCause } from "../../../fleet/contract/audit.ts";
import { COMMANDS_STREAM } from "../../../fleet/contract/names.ts";
import { readingsPrefix } from "../../../fleet/contract/readings.ts";
import type { Repair } from "../../../fleet/contract/repair.ts";
import { NANOS } from "../../../fleet/contract/settings.ts";
import { clockOf, type JetStreamApi, type StreamInfo } from "../api.ts";
import { readSomeConsumers } from "../consumers.ts";
import { badArgument, cannot } from "../errors.ts";
import { noReadingsStream, streamsOf } from "../readings/latest.ts";
import { matchNames, noDevice } from "../requests/name-patterns.ts";
import { readAccounts } from "./ask.ts";
import { doubtsOf } from "./doubts.ts";
import type { Finding, Gap, Scope } from "./judge.ts";
import { repairOf, sendRepairs } from "./repair.ts";
import { Seen } from "./seen.ts";
import { ALL_READINGS, survey } from "./survey.ts";

/** A stream that is this full may have evicted for room. */
const FULL = 0.9;

export interface AuditOptions {
  /** The period of the publishes: a date, or the milliseconds before the hub's present time. */
  readonly since: Date | number;
  /** Exclusive. The default is the present. */
  readonly until?: Date | number | undefined;
  /** `*` in a name stands for any characters. The default is all devices. */
  readonly devices?: readonly string[] | undefined;
  /** Asks the devices for the readings that the hub lacks. The rows describe the state before that. */
  readonly repair?: boolean | undefined;
}

/** Unless it `asks`, the audit costs the devices nothing, and ends at their last statuses. */
export async function audit(
  api: JetStreamApi,
  options: AuditOptions,
  asks = true,
): Promise<AuditRow[]> {
  const commands = await api.existingStream(COMMANDS_STREAM);
  const now = clockOf(commands)();
  const [since, until] = periodOf(options, now);
  const all = await api.consumerNames().catch(cannot("list the devices"));
  const patterns = options.devices?.length ? options.devices : ["*"];
  const matches = matchNames(patterns, all);
  const unmatched = patterns.filter((_, at) => matches[at]?.length === 0);
  if (unmatched.length > 0) throw noDevice(unmatched);
  const consumers = await readSomeConsumers(api, commands, [...new Set(matches.flat())]);
  const names = [...consumers.keys()].sort();
  const online = names.filter((name) => consumers.get(name)?.push_bound === true);
  // The statuses come first, so that the stream has every reading that they count as confirmed.
  const accounts = await readAccounts(api, names, asks ? online : []);
  const streams = await readStreams(api, names);
  const scope = { since, until, ...retentionOf(streams, now) };
  const seenBy = new Map<string, Seen>();
  for (const [name, { history, time }] of accounts)
    if (history !== null) seenBy.set(name, new Seen(history, time, since));
  const results = await survey(api, streams, scope, seenBy, 2 * seenBy.size > all.length);
  const [rows, repairs] = [[] as AuditRow[], new Map<string, Repair>()];
  for (const name of names) {
    const [seen, result] = [seenBy.get(name), results.get(name)];
    if (seen === undefined || result === undefined) {
      rows.push(rowOf(name, [], [{ cause: "no_history", from: since, to: until }], 0, scope));
      continue;
    }
    const { verdict, bounds } = result;
    const doubts = await doubtsOf(seen, bounds, accounts.get(name)?.isFresh === true);
    const unchecked = seen.history.entries
      .filter(
        ({ kind, from, to }) => kind === "unchecked" && from < until && (to <= 0 || to >= since),
      )
      .reduce((sum, { count }) => sum + count, 0);
    rows.push(rowOf(name, verdict.gaps, [...verdict.unknown, ...doubts], unchecked, scope));
    const consumer = consumers.get(name);
    const isOffline = Boolean(consumer) && consumer?.push_bound !== true;
    const repair = options.repair === true ? repairOf(seen, verdict, now, isOffline) : null;
    if (repair !== null) repairs.set(name, repair);
  }
  const sent = await sendRepairs(api, repairs, new Set(online)).catch(cannot("ask for a repair"));
  return rows.map((row) => {
    const repair = sent.get(row.name);
    return repair === undefined ? row : { ...row, repair };
  });
}

function periodOf({ since, until = 0 }: AuditOptions, now: number): [since: number, until: number] {
  const dateOf = (moment: Date | number): number =>
    moment instanceof Date ? moment.getTime() : now - moment;
  const period = [Math.max(0, dateOf(since)), Math.min(now, dateOf(until))] as [number, number];
  if (period[0] < period[1]) return period;
  throw badArgument("--since must be before --until, and in the past");
}

async function readStreams(api: JetStreamApi, names: readonly string[]): Promise<StreamInfo[]> {
  const filter = names.length === 1 ? `${readingsPrefix(names[0] as string)}>` : ALL_READINGS;
  const streams: StreamInfo[] = [];
  for (const name of await streamsOf(api, filter)) {
    const stream = await api.stream(name);
    if (stream === null) throw await noReadingsStream(api, filter);
    streams.push(stream);
  }
  return streams;
}

function retentionOf(streams: readonly StreamInfo[], now: number): Omit<Scope, "since" | "until"> {
  let [recordStart, retainedFrom] = [0, 0];
  for (const { state, config } of streams.filter((one) => one.state.first_seq > 1)) {
    const start = state.messages > 0 ? Date.parse(state.first_ts ?? "") || now : now;
    const isFull = (amount: number, limit = 0): boolean => limit > 0 && amount >= FULL * limit;
    const hasEvicted =
      isFull(state.bytes, config.max_bytes) || isFull(state.messages, config.max_msgs);
    const expiry = config.max_age > 0 ? now - config.max_age / NANOS : 0;
    recordStart = Math.max(recordStart, start);
    retainedFrom = Math.max(retainedFrom, hasEvicted ? Infinity : expiry);
  }
  return { recordStart, retainedFrom };
}

function rowOf(
  name: string,
  gaps: readonly Gap[],
  doubts: readonly Finding<UnknownCause>[],
  unchecked: number,
  { since, until }: Scope,
): AuditRow {
  const unknown: Finding<UnknownCause>[] = [];
  for (const doubt of doubts.toSorted((a, b) => a.from - b.from)) {
    const [from, to] = [Math.max(doubt.from, since), Math.min(doubt.to, until)];
    const previous = unknown.findLast(({ cause }) => cause === doubt.cause);
    if (from > to || from >= until) continue;
    if (previous !== undefined && from <= previous.to) previous.to = Math.max(previous.to, to);
    else unknown.push({ cause: doubt.cause, from, to });
  }
  const isExact = gaps.length > 0 && unknown.every(({ cause }) => cause === "no_contact");
  // A device controls its dates.
  const text = (date: number): string => new Date(Math.min(Math.max(0, date), 1e14)).toISOString();
  return {
    name,
    state: isExact ? "gaps" : unknown.length > 0 ? "unknown" : "complete",
    gaps: gaps.map(({ count, from, to, cause }) => {
      return { count, from: text(from || since), to: text(Math.ceil(Math.max(from, to))), cause };
    }),
    unknown: unknown.map(({ from, to, cause }) => ({ from: text(from), to: text(to), cause })),
    unchecked,
  };
}
