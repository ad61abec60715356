/**
 * The server's loggers. A caller passes a level, a link's label and a text. The logger filters by
 * level and formats the line.
 *
 * `StreamLogger` writes lines in nats-server's format or as JSON. `SinkLogger` passes entries to a
 * function. Lines are written synchronously, so none are lost when the process exits.
 */
import { loggable, type LogLevel } from "../core/index.ts";
import { date } from "./clock.ts";

export interface Logger {
  /**
   * Logs one line. `label` is the link's prefix (`127.0.0.1:4222 - cid:5`), or "" for the server.
   */
  log(level: LogLevel, label: string, text: string): void;
  /** Whether debug lines are logged. Check it before building an expensive text. */
  readonly debugEnabled: boolean;
  readonly traceEnabled: boolean;
}

/** One log line before formatting. */
export interface LogEntry {
  readonly level: LogLevel;
  readonly label: string;
  readonly text: string;
}

/** Whether debug and trace lines are written. The other levels always are. */
export interface LogLevels {
  readonly debug: boolean;
  readonly trace: boolean;
}

/** Joins the label, if there is one, and the text. */
export function entryText(label: string, text: string): string {
  return label === "" ? text : `${label} - ${text}`;
}

function isWanted(level: LogLevel, logger: Logger): boolean {
  if (level === "debug") return logger.debugEnabled;
  return level !== "trace" || logger.traceEnabled;
}

/** Hands entries to a function, such as a program's own logger. */
export class SinkLogger implements Logger {
  readonly debugEnabled: boolean;
  readonly traceEnabled: boolean;
  readonly #sink: (entry: LogEntry) => void;

  constructor(sink: (entry: LogEntry) => void, levels: LogLevels = { debug: false, trace: false }) {
    this.#sink = sink;
    this.debugEnabled = levels.debug;
    this.traceEnabled = levels.trace;
  }

  log(level: LogLevel, label: string, text: string): void {
    if (isWanted(level, this)) this.#sink({ level, label, text });
  }
}

/**
 * Sanitizes every log line. Lines contain text from peers, which must not be able to forge a line,
 * send terminal escapes or put a password in the log.
 */
export class PrintableLogger implements Logger {
  readonly #inner: Logger;

  constructor(inner: Logger) {
    this.#inner = inner;
  }

  get debugEnabled(): boolean {
    return this.#inner.debugEnabled;
  }

  get traceEnabled(): boolean {
    return this.#inner.traceEnabled;
  }

  log(level: LogLevel, label: string, text: string): void {
    if (isWanted(level, this)) this.#inner.log(level, loggable(label), loggable(text));
  }
}

/** The format of log lines. */
export interface LineFormat {
  readonly pid: number;
  readonly time: "local" | "utc" | "none";
  /** Whether to colour the level tags, for a terminal. */
  readonly colours: boolean;
  /** Write one JSON object per line instead of nats-server's format. */
  readonly json?: boolean;
}

/** Receives one whole line, including its line ending. */
export interface LineWriter {
  write(line: string, level?: LogLevel): void;
}

/** Writes lines as nats-server does: `[pid] yyyy/mm/dd hh:mm:ss.micros [INF] label - text`. */
export class StreamLogger implements Logger {
  readonly debugEnabled: boolean;
  readonly traceEnabled: boolean;
  readonly #writer: LineWriter;
  readonly #format: LineFormat;

  constructor(writer: LineWriter, format: LineFormat, levels: LogLevels) {
    this.#writer = writer;
    this.#format = format;
    this.debugEnabled = levels.debug;
    this.traceEnabled = levels.trace;
  }

  log(level: LogLevel, label: string, text: string): void {
    if (!isWanted(level, this)) return;
    const line = formatLine({ level, label, text }, this.#format);
    this.#writer.write(line.endsWith("\n") ? line : `${line}\n`, level);
  }
}

const TAGS: Readonly<Record<LogLevel, { readonly tag: string; readonly colour: string }>> = {
  fatal: { tag: "FTL", colour: "31" },
  error: { tag: "ERR", colour: "31" },
  warn: { tag: "WRN", colour: "0;93" },
  notice: { tag: "INF", colour: "32" },
  debug: { tag: "DBG", colour: "36" },
  trace: { tag: "TRC", colour: "33" },
};

/** Formats an entry, without a line ending. */
export function formatLine({ level, label, text }: LogEntry, format: LineFormat): string {
  if (format.json !== true) return `${linePrefix(level, format)}${entryText(label, text)}`;
  return JSON.stringify({
    time: format.time === "none" ? undefined : new Date(date()).toISOString(),
    level: level === "notice" ? "info" : level,
    pid: format.pid,
    conn: label === "" ? undefined : label,
    msg: text.trimEnd(),
  });
}

/** The process ID, time and level that precede the text of a line, with a trailing space. */
function linePrefix(level: LogLevel, format: LineFormat): string {
  const { tag, colour } = TAGS[level];
  const shown = format.colours ? `\u001b[${colour}m${tag}\u001b[0m` : tag;
  const time = format.time === "none" ? "" : `${timestamp(format.time === "utc")} `;
  return `[${format.pid}] ${time}[${shown}] `;
}

let cachedSecond = Number.NaN;
let cachedUtc = false;
let cachedText = "";

/** The time now as `yyyy/mm/dd hh:mm:ss.micros`. */
function timestamp(utc: boolean): string {
  const millis = date();
  const second = Math.floor(millis / 1000);
  if (second !== cachedSecond || utc !== cachedUtc) {
    cachedSecond = second;
    cachedUtc = utc;
    cachedText = dateText(new Date(second * 1000), utc);
  }
  const micros = Math.floor((millis - second * 1000) * 1000);
  return `${cachedText}.${String(micros).padStart(6, "0")}`;
}

/** A time as `yyyy/mm/dd hh:mm:ss`. */
export function dateText(date: Date, utc: boolean): string {
  const at = utc ? date : new Date(date.getTime() - date.getTimezoneOffset() * 60_000);
  const [day = "", time = ""] = at.toISOString().split("T");
  return `${day.replaceAll("-", "/")} ${time.slice(0, 8)}`;
}
