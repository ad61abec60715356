/**
 * A reporter for node:test that prints the progress, the failures, the reasons for skipped tests and the totals.
 * With `FROND_TIMES=FILE`, it appends each test's milliseconds, place and name to that file.
 */
import { appendFileSync } from "node:fs";
import { inspect } from "node:util";

const TIMES_FILE = process.env["FROND_TIMES"];
const PROGRESS_INTERVAL = 5000;
/** The summary names a test or file that ends this long after the previous one. */
const LONG_WAIT = 60_000;

/** @param {AsyncIterable<import("node:test/reporters").TestEvent>} events */
export default async function* summary(events) {
  /** @type {Map<string, string>} */
  const stderr = new Map();
  /** @type {Map<string, number>} */
  const skips = new Map();
  /** @type {string[]} The totals repeat these, because CI shows only the end of the output. */
  const failures = [];
  let finished = 0;
  const started = performance.now();
  let printed = started;
  let lastEnd = started;
  for await (const { type, data } of events) {
    // Unlike `test:pass`, this event does not wait for the files before its own.
    if (type === "test:complete") {
      finished++;
      const row = [Math.round(data.details.duration_ms), `${data.file}:${data.line}`, data.name];
      if (TIMES_FILE) appendFileSync(TIMES_FILE, `${row.join("\t")}\n`);
      const wait = performance.now() - lastEnd;
      lastEnd += wait;
      if (wait >= LONG_WAIT) yield `waited ${Math.round(wait / 1000)} s for ${data.name}\n`;
    }
    if (performance.now() - printed >= PROGRESS_INTERVAL) {
      printed = performance.now();
      yield `… ${finished} tests after ${Math.round((printed - started) / 1000)} s\n`;
    }
    if (type === "test:stderr") stderr.set(data.file, (stderr.get(data.file) ?? "") + data.message);
    if (type === "test:pass" && typeof data.skip === "string")
      skips.set(data.skip, (skips.get(data.skip) ?? 0) + 1);
    if (type === "test:fail") {
      const { error } = data.details;
      if (Reflect.get(error, "failureType") === "subtestsFailed") continue;
      // A file that crashed is reported as a test of that name, and the cause is in its stderr.
      const cause = stderr.get(data.name) ?? inspect(error.cause ?? error);
      failures.push(`failed: ${data.name} (${data.file}:${data.line})\n`);
      yield `✖ ${data.name}\n  ${data.file}:${data.line}\n${cause.replace(/^/gm, "  ")}\n\n`;
    }
    const isTotal =
      type === "test:diagnostic" &&
      /^(pass|fail|cancelled|skipped|tests|duration_ms) [\d.]+$/.test(data.message);
    if (!isTotal) continue;
    yield* failures.splice(0);
    for (const [reason, count] of skips) yield `${count} skipped: ${reason}\n`;
    skips.clear();
    yield `ℹ ${data.message}\n`;
  }
}
