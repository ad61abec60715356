/**
 * The error type for an invalid configuration, which lists all problems with their positions.
 *
 * A problem in a file prints as `file:line:column: message`, one in a program's options as `path:
 * message`, and one without a position as its message alone.
 */
import { loggableLines } from "../core/index.ts";

export interface Place {
  readonly file: string;
  /** The line number, or 0 if it is unknown. */
  readonly line: number;
  readonly column: number;
  /** The option path, for options given by a program. */
  readonly path: string | null;
}

export interface ConfigProblem extends Place {
  readonly message: string;
  /** For an unknown option: the option that was probably meant. */
  readonly suggestion?: string;
}

/** An invalid configuration. `message` lists all warnings and then all errors, one per line. */
export class ConfigError extends Error {
  readonly code = "CONFIG";
  readonly errors: readonly ConfigProblem[];
  readonly warnings: readonly ConfigProblem[];

  constructor(errors: readonly ConfigProblem[], warnings: readonly ConfigProblem[] = []) {
    super([...warnings, ...errors].map(formatProblem).join("\n"));
    this.name = "ConfigError";
    this.errors = errors;
    this.warnings = warnings;
  }
}

/** Formats a problem as one line, with its position. */
export function formatProblem(problem: ConfigProblem): string {
  const { message, suggestion } = problem;
  const text = suggestion === undefined ? message : `${message} (did you mean "${suggestion}"?)`;
  if (problem.path !== null) return `${problem.path || "options"}: ${text}`;
  if (problem.line === 0) return text;
  return `${problem.file}:${problem.line}:${problem.column}: ${text}`;
}

/** Creates a problem at a node's position, if any. Secrets in the message are redacted. */
export function problemAt(node: Place | null, text: string): ConfigProblem {
  const message = loggableLines(text);
  if (node === null) return { file: "", line: 0, column: 0, path: null, message };
  return { file: node.file, line: node.line, column: node.column, path: node.path, message };
}

/** `file:line:column`, or the option's path; "" where nothing is known. */
export function placeText(place: Place | null): string {
  if (place === null) return "";
  if (place.path !== null) return place.path;
  return place.line === 0 ? place.file : `${place.file}:${place.line}:${place.column}`;
}
