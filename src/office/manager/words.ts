/** Shares and lists of names, for the manager's messages. */
import { commas, printable } from "../../core/index.ts";

const MAX_NAMED = 5;

export const percent = (share: number): string => `${Math.floor(100 * share)} %`;

/** For example "a, b, c, d, e and 12 more". */
export function someOf(names: readonly string[]): string {
  const more = names.length > MAX_NAMED ? ` and ${commas(names.length - MAX_NAMED)} more` : "";
  return `${printable(names.slice(0, MAX_NAMED).join(", "))}${more}`;
}
