/** Tables and JSON with texts that come from peers, which must not act on the terminal. */
import { printable } from "../../../core/index.ts";
import type { LinkStatus } from "../../../monitoring/link-status.ts";
import { colour, toJson } from "./output.ts";

const COLOURS = { up: "green", warning: "yellow", down: "red", off: "cyan" } as const;
const MAX_CELL = 60;

export interface Row {
  readonly cells: readonly string[];
  /** Already escaped, because it may have a colour. */
  readonly state: string;
}

export const stateText = ({ level, text }: LinkStatus): string =>
  colour(COLOURS[level], printable(text));

/** The state comes last and has no border, so that a long one wraps without breaking the table. */
export function aligned(headings: readonly string[], rows: readonly Row[]): string[] {
  const lines = [headings, ...rows.map(({ cells, state }) => [...cells.map(cellText), state])];
  const widths = headings.map((_, column) =>
    lines.reduce((width, line) => Math.max(width, line[column]?.length ?? 0), 0),
  );
  return lines.map((line) =>
    line
      .map((cell, at) => (at === line.length - 1 ? cell : cell.padEnd(widths[at] ?? 0)))
      .join("  "),
  );
}

function cellText(text: string): string {
  const shown = printable(text);
  return shown.length > MAX_CELL ? `${shown.slice(0, MAX_CELL - 1)}…` : shown;
}

/** Also escapes the control characters that JSON permits, because a terminal may act on them. */
export function safeJson(value: unknown, indent: number): string {
  return toJson(value, indent).replace(/[^\n -~]/g, (character) =>
    printable(character) === character
      ? character
      : `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
