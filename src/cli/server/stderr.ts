/** Prints the server's messages that go to standard error instead of the log. */
import { fstatSync } from "node:fs";
import { loggableLines, type LogLevel } from "../../core/index.ts";
import { querySystem } from "../../platform/system-query.ts";

/** The severities of syslog. */
const PRIORITIES: Readonly<Record<LogLevel, number>> = {
  fatal: 2,
  error: 3,
  warn: 4,
  notice: 6,
  debug: 7,
  trace: 7,
};

/** Whether standard error is systemd's journal. A child process may only inherit the variable. */
export function isJournal(): boolean {
  const stream = process.env["JOURNAL_STREAM"];
  if (stream === undefined) return false;
  const stats = querySystem(() => fstatSync(2, { bigint: true }), null);
  return stream === `${stats?.dev}:${stats?.ino}`;
}

/** The journal takes each line's priority from a prefix, and removes the prefix. */
export const withPriority = (level: LogLevel, lines: string): string =>
  lines.replace(/^(?=.)/gm, `<${PRIORITIES[level]}>`);

/** Writes lines to standard error, with any secrets from options and files redacted. */
export function printError(text: string, level: LogLevel = "error"): void {
  const lines = `${loggableLines(text)}\n`;
  process.stderr.write(isJournal() ? withPriority(level, lines) : lines);
}

/**
 * Prints a startup error with the `nats-server:` prefix that tools look for. Returns the exit code.
 */
export function reportStartFailure(message: string): number {
  printError(`nats-server: ${message}`);
  return 1;
}
