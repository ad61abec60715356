/**
 * What a spool knows about its sequences, as its notes and a device's status carry it.
 * `docs/internals/audit.md` has the design, and `docs/internals/formats.md` the text.
 */

const VERSION = "1";
/** A generated ID starts with `~`, the spool's name and the run's name. */
export const SPOOL_NAME_LENGTH = 2;
export const RUN_NAME_LENGTH = 2;

/** The letter of each kind of entry. */
const KINDS = {
  maxBytes: "b",
  maxMsgs: "m",
  maxAge: "a",
  noInterest: "i",
  damaged: "d",
  purged: "p",
  /** The hub is not meant to get these, or has them under an earlier sequence. */
  exempt: "e",
  /** The hub gets these without the spool's ID, or outside the readings. */
  unchecked: "o",
  /** The spool cannot say what was published in this period. */
  unknown: "u",
  /** Only in a status: the backlog. */
  waiting: "w",
  /** Only in a status: nothing was published between two neighbouring sequences. */
  pause: "t",
} as const;
export type HistoryKind = keyof typeof KINDS;
const KIND_OF = new Map<string, HistoryKind>(
  Object.entries(KINDS).map(([kind, letter]) => [letter, kind as HistoryKind]),
);

export const LOSS_KINDS = [
  "maxBytes",
  "maxMsgs",
  "maxAge",
  "noInterest",
  "damaged",
  "purged",
] as const;
export type LossKind = (typeof LOSS_KINDS)[number];
export const isLossKind = (kind: string): kind is LossKind => LOSS_KINDS.includes(kind as LossKind);

/** `count` of the sequences from `first` to `last`. Both are 0 for messages that have no sequence. */
export interface HistoryEntry {
  readonly kind: HistoryKind;
  count: number;
  first: number;
  last: number;
  /** The dates of their publishes. 0 is an unknown date, and a negative one is uncertain. */
  from: number;
  to: number;
}

/** One start of a spool. Its sequences end where those of the next run begin. */
export interface HistoryRun {
  readonly name: string;
  readonly first: number;
  date: number;
}

export interface SpoolHistory {
  /** The spool's name, and where its history begins. The name is empty outside a fleet. */
  readonly origin: HistoryRun;
  /** The latest runs, in order. */
  readonly runs: readonly HistoryRun[];
  readonly entries: readonly HistoryEntry[];
  /** The last sequence, and a date at or after its publish. In a note, they are set by a clean stop. */
  readonly last: number;
  readonly lastDate: number;
  /** In the answer to an audit: the last sequence when the question arrived. Otherwise -1. */
  readonly asked: number;
}

const digits = (...numbers: readonly number[]): string =>
  numbers.map((one) => Math.round(one).toString(36)).join(".");
const runText = ({ name, first, date }: HistoryRun): string => `${name}.${digits(first, date)}`;

export const writeEntries = (entries: readonly HistoryEntry[]): string =>
  entries
    .map(
      ({ kind, count, first, last, from, to }) =>
        `${KINDS[kind]}.${digits(count, first, last - first, from, to - from)}`,
    )
    .join(",");

export function writeHistory(history: SpoolHistory): string {
  const { origin, runs, entries, last, lastDate, asked } = history;
  return [
    VERSION,
    digits(last, lastDate, asked),
    [origin, ...runs].map(runText).join(","),
    writeEntries(entries),
  ].join(" ");
}

/** Each item is a word and `length` numbers. Null if one is malformed. */
function readItems(text: string, length: number): [string, number[]][] | null {
  const item = new RegExp(`^\\w{0,4}(?:\\.-?[\\da-z]{1,10}){${length}}$`);
  const items = text === "" ? [] : text.split(",");
  if (!items.every((one) => item.test(one))) return null;
  return items.map((one) => {
    const [word = "", ...numbers] = one.split(".");
    return [word, numbers.map((number) => Number.parseInt(number, 36))];
  });
}

/** An entry of a later release counts as `unknown`. Null if the text is malformed. */
export function readEntries(text: string): HistoryEntry[] | null {
  const entries = readItems(text, 5)?.map(
    ([letter, [count = 0, first = 0, span = 0, from = 0, time = 0]]): HistoryEntry => {
      const kind = KIND_OF.get(letter) ?? "unknown";
      return { kind, count, first, last: first + span, from, to: from + time };
    },
  );
  const isValid = ({ count, first, last }: HistoryEntry): boolean =>
    count >= 0 && first >= 0 && last >= first;
  return entries?.every(isValid) === true ? entries : null;
}

/** Null if the text is malformed or has another version. */
export function readHistory(text: string): SpoolHistory | null {
  const [version, end = "", starts = "", list = ""] = text.split(" ");
  const [last = 0, lastDate = 0, asked = -1] = readItems(`.${end}`, 3)?.[0]?.[1] ?? [NaN];
  const [origin, ...runs] = (readItems(starts, 2) ?? []).map(([name, [first = 0, date = 0]]) => ({
    name,
    first,
    date,
  }));
  const entries = readEntries(list);
  if (version !== VERSION || Number.isNaN(last) || origin === undefined || entries === null)
    return null;
  return { origin, runs, entries, last, lastDate, asked };
}
