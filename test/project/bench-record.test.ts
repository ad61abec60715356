/** Recording some rows of the benchmark keeps the others, each with the run that measured it. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { repoPath } from "../support/root.ts";

interface Report {
  readonly frond: string;
  readonly rows: readonly { row: string; earlier?: { frond: string; rounds: number } }[];
}

const { withEarlierRows } = (await import(
  pathToFileURL(repoPath("bench/lib/report.mjs")).href
)) as {
  withEarlierRows: (report: Report, record: Report, names: string[]) => Report;
};

function runOf(frond: string, rounds: number, ...names: string[]): Report {
  const setUp = { date: "2027-01-01", machine: "m", other: "2.15.3", frond, rounds };
  return { ...setUp, rows: names.map((row) => ({ row })) };
}

const origins = ({ rows }: Report): string[] =>
  rows.map(({ row, earlier }) => (earlier ? `${row} ${earlier.frond} ${earlier.rounds}` : row));

test("a row keeps the release and the rounds that measured it, until it is measured again", () => {
  const names = ["a", "b", "c"];
  const first = withEarlierRows(runOf("0.9.0", 3, "b"), runOf("0.8.0", 5, "a", "b", "gone"), names);
  deepEqual(origins(first), ["a 0.8.0 5", "b"]);
  const second = withEarlierRows(runOf("0.11.0", 3, "c"), first, names);
  deepEqual(origins(second), ["a 0.8.0 5", "b 0.9.0 3", "c"]);
  const third = withEarlierRows(runOf("0.11.0", 3, "a"), second, names);
  deepEqual(origins(third), ["a", "b 0.9.0 3", "c"]);
});
