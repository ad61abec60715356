/**
 * The output helpers of all commands. Results go to standard output, and timestamped progress
 * messages to standard error. Colours are used only on a terminal.
 */
import Table from "cli-table3";
import { goJson, loggableLines, printable } from "../../../core/index.ts";
import { styleText } from "node:util";

export { binaryBytes as bytes, commas } from "../../../core/index.ts";

/** The results that wait for one shared write, or null. */
let held: Uint8Array[] | null = null;

/** Writes a result to standard output, as it is. */
export function out(data: string | Uint8Array): void {
  if (held === null) process.stdout.write(data);
  else held.push(typeof data === "string" ? Buffer.from(data) : data);
}

/** Joins the results of the current synchronous work into one write, since each is a system call. */
export function holdOutput(): void {
  if (held === null) queueMicrotask(releaseOutput);
  held ??= [];
}

function releaseOutput(): void {
  if (held !== null) process.stdout.write(Buffer.concat(held));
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

/** A table with rounded corners, a title across it and, if wanted, a last row of totals. */
export function renderTable(spec: {
  title?: string;
  headings: readonly string[];
  rows: readonly (readonly string[])[];
  footer?: readonly string[];
}): string {
  const table = new Table({
    chars: { "top-left": "╭", "top-right": "╮", "bottom-left": "╰", "bottom-right": "╯" },
    style: { head: [], border: [] },
  });
  if (spec.title !== undefined) {
    table.push([{ content: spec.title, colSpan: spec.headings.length, hAlign: "center" }]);
  }
  table.push([...spec.headings], ...spec.rows.map((row) => [...row]));
  if (spec.footer !== undefined) table.push([...spec.footer]);
  return withoutInnerRules(table.toString(), spec.title !== undefined, spec.footer !== undefined);
}

/**
 * Removes the lines between rows, keeping those under the title and headings and above the footer.
 */
function withoutInnerRules(text: string, hasTitle: boolean, hasFooter: boolean): string {
  const lines = text.split("\n");
  const rules = lines.flatMap((line, at) => (line.startsWith("├") ? [at] : []));
  const kept = new Set(rules.slice(0, hasTitle ? 2 : 1));
  if (hasFooter) kept.add(rules.at(-1) ?? -1);
  return lines.filter((line, at) => !line.startsWith("├") || kept.has(at)).join("\n");
}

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
