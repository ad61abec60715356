/** Filters and pages the dashboard's tables, so that an answer is small however large the server. */
import { gather, matchesName, type Task } from "../../core/index.ts";
import { type Query, queryInt, queryText } from "../query.ts";
import type { Level, LinkRow, Paged } from "./views.ts";

const PAGE_SIZE = 25;

export const SEVERITY: Readonly<Record<Level, number>> = { down: 0, warning: 1, off: 2, up: 3 };

/** The order in which links are listed. Lost messages matter more than a lost connection. */
export const severityOf = ({ level, spool }: LinkRow): number =>
  spool?.alarm ? -1 : SEVERITY[level];

export const isProblem = (row: LinkRow): boolean => severityOf(row) <= SEVERITY.warning;

let collator: Intl.Collator | undefined;

/** Compares names so that `leaf-2` precedes `leaf-10`. A collator loads ICU's tables, so it is made on first use. */
export const compareNames = (a: string, b: string): number =>
  (collator ??= new Intl.Collator("en", { numeric: true })).compare(a, b);

/** Whether a text contains every word of a search. A word with `*` may instead match a whole name in the text. */
export function hasWords(text: string, words: readonly string[]): boolean {
  return words.every(
    (word) =>
      text.includes(word) ||
      (word.includes("*") && text.split(" ").some((name) => matchesName(word, name))),
  );
}

/** A word selects by a status only from three letters on, or "3" would find all that was seen "3 h ago". */
export const isInStatus = (word: string, status: () => string): boolean =>
  /^\p{L}{3}/u.test(word) && status().toLowerCase().includes(word);

/** The items whose text or status has every word of the parameter `q`, in any letter case. */
export function matching<T extends object>(
  items: Iterable<T>,
  query: Query,
  textOf: (item: T) => string,
  statusOf: (item: T) => string = () => "",
): Task<T[]> {
  const words = queryText(query, "q").toLowerCase().split(" ").filter(Boolean);
  return gather<T, T | undefined>(items, (item) => {
    const text = words.length === 0 ? "" : textOf(item).toLowerCase();
    const has = (word: string): boolean =>
      hasWords(text, [word]) || isInStatus(word, () => statusOf(item));
    return words.every(has) ? item : undefined;
  });
}

/** The page at the parameter `offset`, or the last page if the list has become shorter. */
export function pageOf<T>(items: readonly T[], query: Query): Paged<T> {
  const last = Math.floor((items.length - 1) / PAGE_SIZE) * PAGE_SIZE;
  const offset = Math.max(0, Math.min(queryInt(query, "offset"), last));
  const rows = items.slice(offset, offset + PAGE_SIZE);
  return { total: items.length, offset, pageSize: PAGE_SIZE, rows };
}
