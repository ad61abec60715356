/**
 * The output helpers of all commands. Results go to standard output, and timestamped progress
 * messages to standard error. Colours are used only on a terminal.
 */
import stringWidth from "string-width";
import { ByteWriter, goJson, loggableLines, printable, utf8ToLatin1 } from "../../../core/index.ts";
import { styleText } from "node:util";

export { binaryBytes as bytes, commas } from "../../../core/index.ts";

/** The results that wait for one shared write, or null. */
let held: ByteWriter | null = null;

/** Writes a result to standard output, as it is. */
export function out(data: string | Uint8Array): void {
  if (held === null) process.stdout.write(data);
  else if (typeof data === "string") held.text(utf8ToLatin1(data));
  else held.put(data);
}

/** Joins the results of the current synchronous work into one write, since each is a system call. */
export function holdOutput(): void {
  if (held === null) queueMicrotask(releaseOutput);
  held ??= new ByteWriter();
}

function releaseOutput(): void {
  if (held !== null) process.stdout.write(held.written());
  held = null;
}

/** Writes a result and a line end. */
export function outLine(text = ""): void {
  out(`${text}\n`);
}

/** Writes a progress message to standard error, with the time and without secrets. */
export function log(text: string): void {
  releaseOutput();
  process.stderr.write(`${clock(new Date())} ${loggableLines(text)}\n`);
}

/** Writes a warning to standard error, with control characters escaped. */
export function warn(text: string): void {
  releaseOutput();
  process.stderr.write(`frond: warning: ${printable(text)}\n`);
}

/**
 * Waits until standard output and error are flushed, so that exiting cuts off nothing in a pipe.
 */
export async function drainOutput(): Promise<void> {
  releaseOutput();
  for (const stream of [process.stdout, process.stderr]) {
    await new Promise<void>((resolve) => {
      stream.write("", () => {
        resolve();
      });
    });
  }
}

/** Colours a word if standard output is a terminal and NO_COLOR is not set. */
export function colour(kind: "red" | "green" | "yellow" | "cyan" | "bold", text: string): string {
  return process.stdout.isTTY && !process.env["NO_COLOR"] ? styleText(kind, text) : text;
}

/** A string in double quotes, escaped. */
export function quote(text: string): string {
  return JSON.stringify(text);
}

/** JSON as the `nats` command writes it: two spaces, and <, >, & escaped. */
export function toJson(value: unknown, indent = 2): string {
  return goJson(value, indent);
}

/**
 * A table with rounded corners, a title across it and, if wanted, a last row of totals. `cli-table3`
 * is not used, because its time grows with the square of the rows.
 */
export function renderTable(spec: {
  title?: string;
  headings: readonly string[];
  rows: readonly (readonly string[])[];
  footer?: readonly string[];
}): string {
  const { title, headings, rows, footer } = spec;
  const parts = [[headings], rows, footer === undefined ? [] : [footer]]
    .filter((part) => part.length > 0)
    .map((part) => part.flatMap(linesOfRow));
  const widths = headings.map((_, column) =>
    parts.flat().reduce((width, line) => Math.max(width, stringWidth(line[column] ?? "")), 0),
  );
  const innerWidth = (): number => widths.reduce((sum, width) => sum + width + 3, -3);
  // The columns share the extra width of a long title.
  for (const [column, width] of widths.entries()) {
    const missing = Math.max(0, stringWidth(title ?? "") - innerWidth());
    widths[column] = width + Math.round(missing / (widths.length - column));
  }
  const rule = (left: string, joint: string, right: string): string =>
    left + widths.map((width) => "─".repeat(width + 2)).join(joint) + right;
  const line = (cells: readonly string[], spans = widths): string =>
    `│ ${spans.map((width, column) => padded(cells[column] ?? "", width)).join(" │ ")} │`;
  const indent = " ".repeat((innerWidth() - stringWidth(title ?? "")) >> 1);
  const top =
    title === undefined
      ? [rule("╭", "┬", "╮")]
      : [rule("╭", "─", "╮"), line([indent + title], [innerWidth()]), rule("├", "┬", "┤")];
  const body = parts.map((lines) => lines.map((cells) => line(cells)).join("\n"));
  return [...top, body.join(`\n${rule("├", "┼", "┤")}\n`), rule("╰", "┴", "╯")].join("\n");
}

/** A cell with line breaks makes its row several lines high. */
function linesOfRow(row: readonly string[]): string[][] {
  const cells = row.map((cell) => cell.split("\n"));
  const length = Math.max(...cells.map((lines) => lines.length));
  return Array.from({ length }, (_, at) => cells.map((lines) => lines[at] ?? ""));
}

const padded = (text: string, width: number): string =>
  text + " ".repeat(width - stringWidth(text));

/** Rows of "label: value" with the labels aligned at their colons. */
export function renderColumns(rows: readonly (readonly [string, string])[]): string {
  const width = Math.max(...rows.map(([label]) => label.length), 0) + 2;
  return rows.map(([label, value]) => `${label.padStart(width)}: ${value}\n`).join("");
}

function clock(now: Date): string {
  return [now.getHours(), now.getMinutes(), now.getSeconds()]
    .map((n) => String(n).padStart(2, "0"))
    .join(":");
}
