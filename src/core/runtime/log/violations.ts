/**
 * Rate-limits the log lines of one connection: a maximum per minute, and each permission violation
 * once per minute. A misbehaving client must not fill the disk or drown out other lines.
 */
import { hashText } from "../../bytes/ascii.ts";
import type { LogLevel, Millis } from "../../contract/contract.ts";
import { isOpen, type Link, type LogLines } from "../../model/link/link.ts";
import type { OutputHost } from "../host.ts";

const MINUTE: Millis = 60_000;
/** These levels are not limited, because the operator asked for them. */
const UNLIMITED_LEVELS: ReadonlySet<LogLevel> = new Set(["debug", "trace"]);

/** Whether another line about this link may be logged. Lines about a closing link always are. */
export function mayLog(engine: OutputHost, link: Link, level: LogLevel): boolean {
  if (UNLIMITED_LEVELS.has(level) || !isOpen(link)) return true;
  const lines = linesOf(engine, link);
  if (++lines.written <= engine.options.maxLogLines) return true;
  hide(engine, link, lines);
  return false;
}

export function logViolation(engine: OutputHost, link: Link, text: string): void {
  const lines = linesOf(engine, link);
  const hash = hashText(text);
  if (lines.violations.has(hash)) {
    hide(engine, link, lines);
    return;
  }
  if (lines.written < engine.options.maxLogLines) lines.violations.add(hash);
  engine.log("error", link, text);
}

function hide(engine: OutputHost, link: Link, lines: LogLines): void {
  lines.hidden++;
  engine.limits.report("max_log_lines", link.account.name);
}

/** The link's counters for the current minute. */
function linesOf(engine: OutputHost, link: Link): LogLines {
  const { now } = engine;
  const last = link.logLines;
  if (last !== null && now - last.since < MINUTE) return last;
  link.logLines = { since: now, written: 0, violations: new Set(), hidden: 0 };
  logHidden(engine, link, last);
  return link.logLines;
}

/**
 * Logs how many lines were suppressed. Called when a new minute starts and when the link closes.
 */
export function logHidden(engine: OutputHost, link: Link, lines: LogLines | null): void {
  if (lines !== null && lines.hidden > 0)
    engine.log("error", link, `${lines.hidden} lines like those before were not logged`);
}
