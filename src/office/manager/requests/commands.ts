/** Reads the headers of the commands in `FLEET_COMMANDS`, at a cost that follows what is asked for. */
import { inParallel } from "../../../runtime/in-parallel.ts";
import { COMMANDS_STREAM } from "../../../fleet/contract/names.ts";
import {
  isRequestId,
  NO_ANSWER_HEADER,
  readTtl,
  REQUEST_HEADER,
} from "../../../fleet/contract/request.ts";
import { type JetStreamApi, type StreamInfo } from "../api.ts";
import { type Range, scan } from "../scan.ts";
import type { Stored } from "../stored.ts";
import { commandSubjects } from "../subjects.ts";
import type { Note } from "./records.ts";

/** A further scan costs about as much as this many further messages. */
const SCAN_COST = 100;
const PARALLEL_SCANS = 16;
/** A device accepts this header in any letter case. */
const REQUEST_ID = new RegExp(`\\n${REQUEST_HEADER}:([^\\n]*)`, "i");

/** What the manager needs of a message in `FLEET_COMMANDS`. `id` is "" for a plain command. */
export type Command = Pick<Note, "id" | "seq" | "time" | "ttl" | "subject"> & {
  readonly needsAnswer?: boolean;
};

export function commandOf({ seq, time, subject, headers }: Stored): Command {
  const id = REQUEST_ID.exec(headers.text)?.[1]?.trim() ?? "";
  const ttl = readTtl((name) => headers.get(name));
  const needsAnswer = headers.get(NO_ANSWER_HEADER)?.toLowerCase() !== "true";
  return {
    id: isRequestId(id) ? id : "",
    seq,
    time,
    subject,
    ttl: ttl === Infinity ? -1 : ttl,
    needsAnswer,
  };
}

export function scanCommands(
  api: JetStreamApi,
  { state }: StreamInfo,
  range: Omit<Range, "stream">,
  visit: (command: Command) => void,
): Promise<void> {
  const from = Math.max(range.from ?? 1, state.first_seq);
  return scan(api, { stream: COMMANDS_STREAM, to: state.last_seq, ...range, from }, (stored) =>
    visit(commandOf(stored)),
  );
}

/** A filter that covers the commands of these devices. */
export function filterFor(
  { config }: StreamInfo,
  names: readonly string[] = [],
): string | undefined {
  const filters = names.length === 1 ? commandSubjects(config, names[0] as string) : [];
  return filters.length === 1 ? filters[0] : undefined;
}

/** A part of the stream in which the commands of one device are wanted. */
export interface Span {
  readonly name: string;
  readonly from: number;
  readonly to: number;
}

/**
 * Visits at least the commands of these spans, some of them twice. Resolves with whether it has used
 * filters, which miss the subjects that the fleet had before.
 */
export async function scanSpans(
  api: JetStreamApi,
  stream: StreamInfo,
  spans: readonly Span[],
  visit: (command: Command) => void,
): Promise<boolean> {
  const whole = { from: Infinity, to: 0 };
  const byName = new Map<string, typeof whole>();
  for (const { name, from, to } of spans) {
    if (to < stream.state.first_seq) continue;
    const own = byName.getOrInsertComputed(name, () => ({ from, to }));
    for (const range of [own, whole])
      [range.from, range.to] = [Math.min(range.from, from), Math.max(range.to, to)];
  }
  const isSparse = Math.min(stream.state.messages, whole.to - whole.from) > SCAN_COST * byName.size;
  const ranges = isSparse
    ? [...byName].flatMap(([name, range]) =>
        commandSubjects(stream.config, name).map((filter) => ({ ...range, filter })),
      )
    : [whole];
  await inParallel(ranges, PARALLEL_SCANS, (range) => scanCommands(api, stream, range, visit));
  return isSparse;
}
