/**
 * Runs the scenarios of `test/reports` against this build: all, or those whose name contains a word.
 * It needs python3, and fails if it finds no scenario.
 *
 *     node scripts/reports.mjs [--jobs N] [--executable FILE] [WORD…]
 */
import { execFile } from "node:child_process";
import { readdirSync } from "node:fs";
import { blackBoxRun } from "./black-box.mjs";

const TIMEOUT = 400_000;
/** Scenarios measure real time, so a failed one runs again alone, up to this many times. */
const RETRIES = 2;

const { words, jobs, server, reference, env } = blackBoxRun(3);
const cwd = new URL("../test/reports/", import.meta.url);
const names = readdirSync(cwd)
  .filter((name) => /^\d.*\.py$/.test(name))
  .filter((name) => words.length === 0 || words.some((word) => name.includes(word)));

/** @param {string} name @returns {Promise<boolean>} */
function passes(name) {
  const start = performance.now();
  // SIGINT lets the script stop its servers.
  const options = /** @type {const} */ ({ cwd, env, timeout: TIMEOUT, killSignal: "SIGINT" });
  return new Promise((resolve) => {
    execFile("python3", [name, server, reference], options, (error, out) => {
      const seconds = Math.round((performance.now() - start) / 1000);
      console.log(`${out.trim() || `FAIL ${name}: ${error?.message}`} (${seconds} s)`);
      resolve(error === null);
    });
  });
}

const failed = new Set(names);
for (let round = 0; round <= RETRIES; round++) {
  const queue = [...failed].values();
  const worker = async () => {
    for (const name of queue) if (await passes(name)) failed.delete(name);
  };
  await Promise.all(Array.from({ length: round === 0 ? jobs : 1 }, worker));
}
console.log(`reports: ${names.length - failed.size} passed, ${failed.size} failed`);
process.exitCode = names.length === 0 || failed.size > 0 ? 1 : 0;
