/** Long lists in responses: their pages, and their JSON written in steps. */
import { effort, RawJson, some, type Task } from "../../core/index.ts";

/** A list ends early at this size. Clients ask for the next page until they have `total` items. */
const MAX_LIST_LENGTH = 8 * 2 ** 20;
const ITEMS_PER_PIECE = 1024;

/** The `errorMembers` of a paged response. */
export const EMPTY_PAGE = { total: 0, offset: 0, limit: 0 };

/** One page of a sorted list, and the members that describe it. */
export function page<T>(
  items: readonly T[],
  requestedOffset: number,
  limit: number,
): { total: number; offset: number; limit: number; items: T[] } {
  const offset = Math.min(Math.max(requestedOffset, 0), items.length);
  return { total: items.length, offset, limit, items: items.slice(offset, offset + limit) };
}

/** Joins the JSON of each item to an array or an object. */
export function* writeItems<T>(
  items: readonly T[],
  write: (item: T) => string,
  [open, close] = ["[", "]"],
): Task<RawJson> {
  const pieces: string[] = [];
  let length = 0;
  for (let at = 0; at < items.length; at += ITEMS_PER_PIECE) {
    const texts: string[] = [];
    const isFull = yield* some(items.slice(at, at + ITEMS_PER_PIECE), (item) => {
      const text = write(item);
      texts.push(text);
      effort.steps += text.length >> 1;
      return (length += text.length) >= MAX_LIST_LENGTH;
    });
    pieces.push(texts.join(","));
    if (isFull) break;
  }
  return new RawJson(open + pieces.join(",") + close);
}
