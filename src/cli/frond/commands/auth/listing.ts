/** Prints the result of the `ls` verbs. */
import { allOf, type Entry, type Listing } from "../../client/nsc-entries.ts";
import { outLine, toJson } from "../../text/output.ts";

/** Prints the entries that can be read, and then fails with the others. */
export function printListing(
  listing: Listing,
  json: boolean | undefined,
  table: (entries: readonly Entry[]) => string,
): void {
  const { entries } = listing;
  outLine(json === true ? toJson(entries.map(({ name }) => name)) : table(entries));
  allOf(listing);
}
