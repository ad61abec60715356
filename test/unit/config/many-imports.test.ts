/** The checks of a file with an import for each device grow with the devices, not their square. */
import { deepEqual, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { effort } from "../../../src/core/index.ts";
import { problemsOf } from "./host.ts";

/** Two accounts that import a service and a stream of each other's for each device. */
function accounts(devices: number, more = { exports: "", imports: "" }): string {
  const each = (make: (i: number) => string) =>
    Array.from({ length: devices }, (_, i) => make(i)).join("\n");
  const account = (own: string, other: string) => `${own} {
    exports: [${each((i) => `{service: "${own}.${i}.*"}, {stream: "${own}.t.${i}"}`)}\n${more.exports}]
    imports: [${each(
      (i) =>
        `{service: {account: ${other}, subject: "${other}.${i}.*"}}, {stream: {account: ${other}, subject: "${other}.t.${i}"}}`,
    )}\n${own === "B" ? more.imports : ""}] }`;
  return `accounts { ${account("A", "B")}\n${account("B", "A")}\nC {} }`;
}

test("ten times the imports take about ten times the steps", () => {
  const [few = 0, many = 0] = [100, 1000].map((devices) => {
    const before = effort.steps;
    deepEqual(problemsOf(accounts(devices)), []);
    return effort.steps - before;
  });
  ok(many < 15 * few, `${few} and ${many} steps`);
});

test("among many exports, an exact one decides, or else the first that covers the import", () => {
  const exports = `{stream: "x.*", accounts: [C]}, {stream: "x.>"}, {stream: "x.open"}`;
  const problems = (subject: string) =>
    problemsOf(
      accounts(100, { exports, imports: `{stream: {account: A, subject: "${subject}"}}` }),
    ).join("\n");
  for (const subject of ["x.open", "x.a.b"]) deepEqual(problems(subject), "");
  for (const subject of ["x.a", "A.t.*", "A.t.100"]) match(problems(subject), /not authorized$/);
  match(problems("A.t.7"), /already exists$/);
});
