/** A check that is defined but never scheduled would pass unnoticed. */
import { deepEqual, equal } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { directory } from "../../src/testing/servers/directory.ts";
import { textOf } from "./tree.ts";

function namesIn(text: string, lines: RegExp): string[] {
  return [...text.matchAll(lines)].flatMap(([, names = ""]) => names.match(/\w+/g) ?? []).sort();
}

const script = textOf(".ci/run");
const checks = namesIn(script, /^check_(\w+)\(\)/gm);
const isPart = (name: string) => name.startsWith("some_");

function scheduled(schedule: string): string[] {
  const body = script.split(`${schedule}() {`)[1]?.split("\n}")[0] ?? "";
  return namesIn(body, /^ +\w*stage (.*)/gm);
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

/** Runs the script in an empty project, with checks that do nothing except for those in `bodies`. */
function runWith(bodies: Record<string, string>, ...args: string[]) {
  const all = { build: 'touch "$logs/built"', ...bodies } as Record<string, string>;
  const stubs = checks.map((name) => `check_${name}() { ${all[name] ?? ":"}; }\n`).join("");
  const file = join(directory(), ".ci/run");
  mkdirSync(dirname(file));
  writeFileSync(
    file,
    script.replace(/^schedule=/m, (line) => `npm() { false; }\n${stubs}${line}`),
  );
  const env = { ...process.env, FROND_SEED: "7" };
  const { status, stdout } = spawnSync("bash", [file, ...args], { encoding: "utf8", env });
  const lines = stdout.trim().split("\n");
  const timed = lines.flatMap((line) => /^(\w+) +[\d.]+ min$/.exec(line)?.[1] ?? []).sort();
  return { status, timed, last: lines.at(-1) };
}

const FAILS = 'step "a step" 60 false';
const onLinux = { skip: process.platform !== "linux" && "the script runs only on Linux" };

test("a failed run ends with the command for its failed and unfinished checks", onLinux, () => {
  const { status, last } = runWith({ lint: FAILS, power: FAILS, counts: "exit 1" }, "--full");
  equal(status, 1);
  equal(last, "FROND_SEED=7 bash .ci/run lint counts power");
});

test("the command after a failed plain run repeats only those checks", onLinux, () => {
  const { last } = runWith({ quick: FAILS, some_interop: FAILS });
  equal(last, "FROND_SEED=7 bash .ci/run quick some_interop");
  const { status, timed } = runWith({}, "quick", "some_interop");
  equal(status, 0);
  deepEqual(timed, ["build", "quick", "some_interop"]);
});
