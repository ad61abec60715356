/**
 * What the log hears of one connection: a bounded number of lines a minute, and of what it is not permitted to do one a
 * subject. Who keeps trying must not fill the disk, nor hide what others do.
 */
import { hashText } from "../../bytes/ascii.ts";
import type { LogLevel, Millis } from "../../contract/contract.ts";
import { isOpen, type Link, type LogLines } from "../../model/link/link.ts";
import type { OutputHost } from "../host.ts";

const MINUTE: Millis = 60_000;
/** Asked for by the operator, who wants all of them; and what ends a connection comes once. */
const UNBOUNDED: ReadonlySet<LogLevel> = new Set(["debug", "trace"]);

/** Whether another line about this link is written, at this level. */
export function mayLog(engine: OutputHost, link: Link, level: LogLevel): boolean {
  if (UNBOUNDED.has(level) || !isOpen(link)) return true;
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

/** Those of the minute that runs. */
function linesOf(engine: OutputHost, link: Link): LogLines {
  const { now } = engine;
  const last = link.logLines;
  if (last !== null && now - last.since < MINUTE) return last;
  link.logLines = { since: now, written: 0, violations: new Set(), hidden: 0 };
  logHidden(engine, link, last);
  return link.logLines;
}

/** Says how many lines were left out: when the next minute begins, and when the link ends. */
export function logHidden(engine: OutputHost, link: Link, lines: LogLines | null): void {
  if (lines !== null && lines.hidden > 0)
    engine.log("error", link, `${lines.hidden} lines like those before were not logged`);
}
