/** Prints benchmark results as a table. */
import { availableParallelism, cpus, release, totalmem, type } from "node:os";

/**
 * @typedef {import("./statistics.mjs").Line} Line
 * @typedef {import("./statistics.mjs").Summary} Summary
 * @typedef {{ row: string, lines: Line[], details: Record<string, Record<string, number>>, errors: string[],
 *   earlier?: SetUp }} RowResult
 *   `earlier`: the run that measured the row, if its set-up was not that of the report
 * @typedef {Pick<Report, "date" | "machine" | "frond" | "other" | "rounds">} SetUp
 * @typedef {{ date: string, machine: string, frond: string, otherName: string, other: string,
 *   generatorNode: string, rounds: number, steal: number | null, rows: RowResult[] }} Report
 *   `otherName`: what Frond is compared with, `nats-server` or `before`
 */

/** The run that the manual shows. */
export const RECORDED = new URL("../results/run.json", import.meta.url);

export const SET_UP = /** @type {const} */ (["frond", "other", "machine", "rounds"]);

/**
 * Adds the rows of the record that a run did not measure. Each keeps the set-up that measured it.
 * @param {Report} report @param {Report} record @param {string[]} names the rows that exist, in order
 * @returns {Report}
 */
export function withEarlierRows(report, record, names) {
  const isCurrent = (/** @type {SetUp} */ setUp) =>
    SET_UP.every((key) => setUp[key] === report[key]);
  const { date, frond, other, rounds } = record;
  const ofRecord = { date, machine: record.machine, frond, other, rounds };
  const kept = record.rows.map(({ earlier = ofRecord, ...row }) =>
    isCurrent(earlier) ? row : { ...row, earlier },
  );
  const known = [...report.rows, ...kept];
  return {
    ...report,
    steal: Math.max(report.steal ?? 0, (isCurrent(record) && record.steal) || 0),
    rows: names.flatMap((name) => known.find(({ row }) => row === name) ?? []),
  };
}

/**
 * @param {string} other
 * @returns {string[]}
 */
const columns = (other) => ["work", "unit", "Frond", other, "ratio", "target", "", "CPU g/F/o"];

/** @returns {string} */
export function machine() {
  const model = cpus()[0]?.model ?? "unknown CPU";
  const gigabytes = Math.round(totalmem() / 1024 ** 3);
  // The rest of a kernel's release is its build name, which can identify the machine.
  const kernel = release().replace(/[^\d.].*/, "");
  return `${availableParallelism()} cores of ${model}, ${gigabytes} GB, ${type()} ${kernel}`;
}

/**
 * @param {number} value
 * @returns {string} three significant digits, thousands as k and M
 */
export function short(value) {
  if (!Number.isFinite(value)) return "-";
  for (const [unit, size] of /** @type {[string, number][]} */ ([
    ["M", 1e6],
    ["k", 1e4],
  ])) {
    if (Math.abs(value) < size) continue;
    const scaled = value / (unit === "k" ? 1e3 : size);
    return `${scaled.toFixed(scaled >= 100 ? 0 : scaled >= 10 ? 1 : 2)}${unit}`;
  }
  return value.toFixed(Math.abs(value) >= 100 ? 0 : Math.abs(value) >= 10 ? 1 : 2);
}

/**
 * @param {Summary | null} summary
 * @returns {string} the median and, in brackets, the least and the most
 */
export function cell(summary) {
  if (summary === null) return "-";
  return `${short(summary.median)} (${short(summary.least)}-${short(summary.most)})`;
}

/**
 * @param {RowResult} row
 * @returns {string} cores busy: the generator's (with Frond), Frond's, the other's
 */
function cores({ details }) {
  const { frond, ...others } = details;
  const other = Object.values(others)[0];
  const parts = [
    frond?.["generatorCpu"] ?? other?.["generatorCpu"],
    frond?.["serverCpu"],
    other?.["serverCpu"],
  ];
  if (parts.every((part) => part === undefined)) return "";
  return parts.map((part) => (part === undefined ? "-" : part.toFixed(1))).join("/");
}

/**
 * @param {RowResult} row
 * @returns {string[][]}
 */
function cells(row) {
  const lines = row.lines.map((line) => [
    line.label,
    line.unit,
    cell(line.frond),
    cell(line.other),
    line.ratio === null ? "" : `${line.ratio.toFixed(2)}x`,
    line.target,
    line.pass === null ? "" : line.pass ? "pass" : "FAIL",
    cores(row),
  ]);
  const failures = row.errors.map((error) => [`${row.row}: did not run: ${error.split("\n")[0]}`]);
  return [...lines, ...failures];
}

/**
 * @param {RowResult[]} rows
 * @param {string} other
 * @returns {string} lines for a terminal, columns aligned
 */
export function asText(rows, other) {
  const widths = [46, 8, 22, 22, 7, 12, 5, 11];
  return [columns(other), ...rows.flatMap(cells)]
    .map((line) => line.map((text, i) => text.padEnd(widths[i] ?? 0)).join(" "))
    .map((line) => line.trimEnd())
    .join("\n");
}
