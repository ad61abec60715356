/**
 * The process's log: a file, syslog or standard error. A reload can change the destination, while
 * the server keeps using the same object.
 */
import { fstatSync } from "node:fs";
import type { Options } from "../../config/index.ts";
import { type LogLevel, loggableLines, messageOf } from "../../core/index.ts";
import { LogFile } from "../../platform/logging/log-file.ts";
import {
  type LineFormat,
  type LineWriter,
  type Logger,
  StreamLogger,
} from "../../runtime/logger.ts";
import { STDERR } from "../../platform/logging/standard-error.ts";
import { isJournal, withPriority } from "./stderr.ts";

/** The options that configure the log. */
type LogOptions = Pick<
  Options,
  | "debug"
  | "trace"
  | "logtime"
  | "logtimeUtc"
  | "logFormat"
  | "logFile"
  | "logSizeLimit"
  | "logMaxNum"
  | "syslog"
  | "remoteSyslog"
>;

interface Destination {
  readonly logger: Logger;
  readonly file: LogFile | null;
  close(): Promise<void>;
}

export class ServerLog implements Logger {
  #current: Destination;
  #options: LogOptions;

  private constructor(current: Destination, options: LogOptions) {
    this.#current = current;
    this.#options = options;
  }

  /** Rejects with an error whose message is fit to print. */
  static async open(options: LogOptions): Promise<ServerLog> {
    return new ServerLog(await openDestination(options), options);
  }

  get debugEnabled(): boolean {
    return this.#current.logger.debugEnabled;
  }

  get traceEnabled(): boolean {
    return this.#current.logger.traceEnabled;
  }

  /** Logs a line that the server has already sanitized. */
  log(level: LogLevel, label: string, text: string): void {
    this.#current.logger.log(level, label, text);
  }

  /** Sanitizes and logs a line of the process itself, which may quote files and options. */
  write(level: LogLevel, text: string): void {
    this.log(level, "", loggableLines(text));
  }

  /** Switches to new log options. If the new destination fails, it rejects and changes nothing. */
  async change(options: LogOptions): Promise<void> {
    if (sameLog(this.#options, options)) return;
    const old = this.#current;
    this.#current = await openDestination(options);
    this.#options = options;
    await old.close();
  }

  /** Reopens the log file after an external tool has rotated it. */
  reopen(): void {
    const { file } = this.#current;
    if (file === null) {
      this.write("notice", "File log re-open ignored, not a file logger");
      return;
    }
    try {
      file.reopen();
      this.write("notice", "File log re-opened");
    } catch (error) {
      const reason = messageOf(error);
      this.write("error", `Unable to re-open the log file: ${reason}`);
    }
  }

  /** Resolves when all lines are flushed. */
  close(): Promise<void> {
    return this.#current.close();
  }
}

function sameLog(a: LogOptions, b: LogOptions): boolean {
  return (
    a.debug === b.debug &&
    a.trace === b.trace &&
    a.logtime === b.logtime &&
    a.logtimeUtc === b.logtimeUtc &&
    a.logFormat === b.logFormat &&
    a.logFile === b.logFile &&
    a.logSizeLimit === b.logSizeLimit &&
    a.logMaxNum === b.logMaxNum &&
    a.syslog === b.syslog &&
    a.remoteSyslog === b.remoteSyslog
  );
}

async function openDestination(options: LogOptions): Promise<Destination> {
  const time = options.logtime ? (options.logtimeUtc ? "utc" : "local") : "none";
  const json = options.logFormat === "json";
  const format: LineFormat = { pid: process.pid, time, colours: false, json };
  if (options.logFile !== null && options.logFile !== "") {
    const file = openFile(options.logFile, options, format);
    return {
      logger: new StreamLogger(file, format, options),
      file,
      close: async () => file.close(),
    };
  }
  if (options.syslog || options.remoteSyslog !== null) {
    // Imported lazily, because few servers use syslog.
    const { openSyslog } = await import("../../platform/logging/syslog.ts");
    const { debug, trace, remoteSyslog: remote } = options;
    const settings = { debug, trace, remote, tag: "frond-server", pid: process.pid };
    return { ...(await openSyslog(settings)), file: null };
  }
  const journal: LineWriter = {
    write: (line, level) => STDERR.write(withPriority(level ?? "notice", line)),
  };
  const writer = isJournal() ? journal : STDERR;
  const logger = new StreamLogger(writer, { ...format, colours: isTerminal(2) }, options);
  return { logger, file: null, close: () => Promise.resolve() };
}

function openFile(path: string, options: LogOptions, format: LineFormat): LogFile {
  try {
    const { logSizeLimit: sizeLimit, logMaxNum: maxFiles } = options;
    return new LogFile(path, { sizeLimit, maxFiles, format });
  } catch (error) {
    const reason = messageOf(error);
    throw new Error(`error opening file: ${reason}`, { cause: error });
  }
}

function isTerminal(fd: number): boolean {
  try {
    return fstatSync(fd).isCharacterDevice();
  } catch {
    return false;
  }
}
