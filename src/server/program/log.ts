/** The log of a server in a program: its lines go to a function of the program, which may fail. */
import type { Options } from "../../config/index.ts";
import { errorOf, type LogLevel, messageOf } from "../../core/index.ts";
import { entryText, type Logger } from "../logger.ts";
import type { LogSink } from "./start-options.ts";

export class ProgramLog implements Logger {
  debugEnabled: boolean;
  traceEnabled: boolean;
  /** What the program's function threw. It is not called again after that. */
  failure: Error | null = null;
  /** Nobody looks at `failure` any more. */
  isRunning = false;
  #sink: LogSink | null;
  readonly #warn: (text: string) => void;

  /** `warn` is told of a function that throws later. */
  constructor(options: Options, sink: LogSink | null, warn: (text: string) => void) {
    this.#warn = warn;
    this.debugEnabled = options.debug;
    this.traceEnabled = options.trace;
    this.#sink = sink;
  }

  /** After a reload; without a new function the old one stays. */
  use(options: Options, sink: LogSink | null): void {
    this.debugEnabled = options.debug;
    this.traceEnabled = options.trace;
    this.#sink = sink ?? this.#sink;
  }

  log(level: LogLevel, label: string, text: string): void {
    if (this.#sink === null) return;
    if (level === "debug" && !this.debugEnabled) return;
    if (level === "trace" && !this.traceEnabled) return;
    try {
      const said: unknown = this.#sink(level, entryText(label, text));
      if (said instanceof Promise) said.catch((error: unknown) => this.#failed(error));
    } catch (error) {
      this.#failed(error);
    }
  }

  #failed(error: unknown): void {
    if (this.#sink === null) return;
    this.#sink = null;
    this.failure = errorOf(error);
    if (this.isRunning)
      this.#warn(
        `frond: the log function threw and is not called again: Error: ${messageOf(error)}`,
      );
  }
}
