/** An embedded server's log, which shows warnings about the options even without a `log` function. */
import type { Options } from "../../config/index.ts";
import { type LogSink, ProgramLog } from "../../runtime/program/log.ts";

export class WarningLog extends ProgramLog {
  #hasSink: boolean;
  readonly #warn: (text: string) => void;

  constructor(options: Options, sink: LogSink | null, warn: (text: string) => void) {
    super(options, sink, warn);
    this.#hasSink = sink !== null;
    this.#warn = warn;
  }

  override use(options: Options, sink: LogSink | null): void {
    super.use(options, sink);
    this.#hasSink ||= sink !== null;
  }

  /** Reports likely mistakes in the options. Without a log function they go to `warn`. */
  mistakes(warnings: readonly string[]): void {
    for (const text of warnings) {
      if (this.#hasSink) this.log("warn", "", text);
      else this.#warn(`frond: ${text}`);
    }
  }
}
