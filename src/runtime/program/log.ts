/** Passes an embedded server's log lines to the program's `log` function, which may throw. */
import type { Options } from "../../config/index.ts";
import { errorOf, type LogLevel, messageOf } from "../../core/index.ts";
import { entryText, type Logger } from "../logger.ts";

export type LogSink = (level: LogLevel, text: string) => void;

export class ProgramLog implements Logger {
  debugEnabled: boolean;
  traceEnabled: boolean;
  /** What the program's function threw. It is not called again after that. */
  failure: Error | null = null;
  /** Set once the server has started. From then on a failure is reported through `warn`. */
  isRunning = false;
  #sink: LogSink | null;
  readonly #warn: (text: string) => void;

  /** `warn` is called if the log function throws after the start. */
  constructor(
    options: Pick<Options, "debug" | "trace">,
    sink: LogSink | null,
    warn: (text: string) => void,
  ) {
    this.#warn = warn;
    this.debugEnabled = options.debug;
    this.traceEnabled = options.trace;
    this.#sink = sink;
  }

  /** Applies a reload. A null `sink` keeps the current function. */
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
      const result: unknown = this.#sink(level, entryText(label, text));
      if (result !== undefined)
        Promise.resolve(result).catch((error: unknown) => this.#failed(error));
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
