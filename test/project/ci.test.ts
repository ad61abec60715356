/** A check that is defined but never scheduled would pass unnoticed. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { textOf } from "./tree.ts";

function namesIn(file: string, lines: RegExp): string[] {
  return [...textOf(file).matchAll(lines)].flatMap(([, names = ""]) => names.match(/\w+/g) ?? []);
}

const checks = namesIn(".ci/run", /^check_(\w+)\(\)/gm).sort();

test(".ci/run schedules each of its checks once", () => {
  deepEqual(namesIn(".ci/run", /^ +stage (.*)/gm).sort(), checks);
});

test("each check belongs to one job of the hosted workflow", () => {
  const hosted = namesIn(".github/workflows/ci.yml", /checks: (.*)/g);
  deepEqual([...hosted, "build", "tools"].sort(), checks);
});
