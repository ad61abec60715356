/** A check that is defined but never scheduled would pass unnoticed. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { textOf } from "./tree.ts";

function namesIn(text: string, lines: RegExp): string[] {
  return [...text.matchAll(lines)].flatMap(([, names = ""]) => names.match(/\w+/g) ?? []).sort();
}

const script = textOf(".ci/run");
const checks = namesIn(script, /^check_(\w+)\(\)/gm);
const isPart = (name: string) => name.startsWith("some_");

function scheduled(schedule: string): string[] {
  const body = script.split(`${schedule}() {`)[1]?.split("\n}")[0] ?? "";
  return namesIn(body, /^ +stage (.*)/gm);
}

test("the full run schedules each whole check once", () => {
  deepEqual(
    scheduled("full_schedule"),
    checks.filter((name) => !isPart(name)),
  );
});

test("the plain run schedules the build, lint, the quick tests and each partial check", () => {
  deepEqual(scheduled("submission_schedule"), [
    "build",
    "lint",
    "quick",
    ...checks.filter(isPart),
    "tools",
  ]);
});
