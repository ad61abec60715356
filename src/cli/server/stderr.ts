/** Prints the server's messages that go to standard error instead of the log. */
import { loggableLines } from "../../core/index.ts";

/** Writes lines to standard error, with any secrets from options and files redacted. */
export function printError(text: string): void {
  process.stderr.write(`${loggableLines(text)}\n`);
}

/**
 * Prints a startup error with the `nats-server:` prefix that tools look for. Returns the exit code.
 */
export function reportStartFailure(message: string): number {
  printError(`nats-server: ${message}`);
  return 1;
}
