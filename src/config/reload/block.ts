/** Compares two blocks row by row. The table's `reload` column decides which changes are allowed. */
import { type Schema, snakeCase } from "../tables/rows.ts";
import { showMillis, showOption } from "./format.ts";

export interface OptionChange {
  /** The member of `Options`, or a dotted name below one. */
  readonly name: string;
  /** The lines to log once the change is applied. */
  readonly log: readonly string[];
}

export interface OptionsDiff {
  readonly changes: readonly OptionChange[];
  /** The reasons why the reload is refused, the most relevant first. Empty if it is allowed. */
  readonly refusals: readonly string[];
}

/** nats-server's field name and value format, for the options that differ from the general rule. */
export type Wording<B> = {
  readonly [K in keyof B]?: { readonly field?: string; readonly show?: (block: B) => string };
};

export interface Difference<B> {
  readonly member: keyof B & string;
  readonly isHot: boolean;
  /** The field name in nats-server's messages, such as `DenyImports`. */
  readonly field: string;
  readonly old: string;
  readonly next: string;
}

export const UNSUPPORTED = "config reload not supported for";

/** The options that differ, in table order. */
export function diffBlock<B>(
  schema: Schema<B>,
  before: B,
  after: B,
  wording: Wording<B> = {},
): Difference<B>[] {
  const changed = [...schema.members].filter(([member]) => !same(before[member], after[member]));
  return changed.map(([member, { reload, kind }]) => {
    const format = kind.label === "duration" ? showMillis : showOption;
    const show = wording[member]?.show ?? ((block: B): string => format(block[member]));
    const field = wording[member]?.field ?? member.charAt(0).toUpperCase() + member.slice(1);
    return {
      member,
      isHot: reload === "hot",
      field,
      // Getters, because a block such as `accounts` is large and is never shown.
      get old() {
        return show(before);
      },
      get next() {
        return show(after);
      },
    };
  });
}

export function refusalOf(field: string, old: unknown, next: unknown): string {
  return `${UNSUPPORTED} ${field}: old=${showOption(old)}, new=${showOption(next)}`;
}

/** Lists the names of options without their values, because some values are passwords. */
export function namesOf(differences: readonly { readonly member: string }[]): string {
  const names = differences.map(({ member }) => snakeCase(member));
  return names.length === 0 ? "" : ` (${names.join(", ")})`;
}

/** Compares by JSON, which works because options are plain data with a fixed member order. */
export function same(a: unknown, b: unknown): boolean {
  return a === b || JSON.stringify(a) === JSON.stringify(b);
}
