/** Protocol tracing (`-V`): operations and payloads as the reference prints them. Off the hot path by a flag. */
import type { QueueGroup } from "../../model/account/match.ts";
import { goQuote, latin1, type Latin1, latin1ToUtf8, trimBlanks } from "../../bytes/ascii.ts";
import type { OutputHost } from "../host.ts";
import type { Message } from "../../model/message.ts";
import { KIND_INTERNAL } from "../../model/link/kinds.ts";
import type { Link, Subscription } from "../../model/link/link.ts";

/** What stood on a control line, as the log shows it. */
export function traceText(line: Latin1): string {
  return latin1ToUtf8(line);
}

/** `subject reply hdr size` as it stood on the line. */
function describeMessage(m: Message): string {
  return traceText(trimBlanks(latin1(m.bytes, m.subjectStart, m.payloadStart)));
}

/** One operation, and where it went. */
export function traceOperation(
  engine: OutputHost,
  link: Link,
  arrow: "<<-" | "->>" | "<->",
  text: string,
): void {
  engine.world.log("trace", link.label, `${arrow} [${text}]`);
}

/** A subscription that ends, of a client or a leaf. */
export function traceRemoval(engine: OutputHost, { link, sid }: Subscription): void {
  if (link.kind === KIND_INTERNAL || link.kind.carriesManyAccounts) return;
  traceOperation(engine, link, "<->", `DELSUB ${traceText(sid)}`);
}

/** The frame that a client or another server (`sid` null) was sent; `names`: what a route's has before the subject. */
export function traceDelivery(
  engine: OutputHost,
  link: Link,
  m: Message,
  sid: Latin1 | null,
  groups: readonly QueueGroup[] | null = null,
  names = "",
): void {
  const text = (start: number, end: number): Latin1 => latin1(m.bytes, start, end);
  const headers = m.headerEnd !== 0 && link.headers;
  const parts: string[] = [names || (headers ? "HMSG" : sid === null ? "LMSG" : "MSG")];
  parts.push(text(m.subjectStart, m.subjectEnd));
  if (sid !== null) parts.push(sid);
  if (groups !== null) parts.push(m.replyEnd === 0 ? "|" : "+");
  if (m.replyEnd !== 0) parts.push(text(m.replyStart, m.replyEnd));
  for (const group of groups ?? []) parts.push(group.name);
  if (headers) parts.push(text(m.headerStart, m.headerEnd));
  else if (names.startsWith("LMSG")) parts.push("0");
  const isStripped = m.headerEnd !== 0 && !headers;
  parts.push(isStripped ? String(m.size - m.headerLength) : text(m.sizeStart, m.sizeEnd));
  traceOperation(engine, link, "->>", traceText(parts.join(" ") as Latin1));
  tracePayload(engine, link, "->>", m, isStripped);
}

export function traceMessage(engine: OutputHost, link: Link, m: Message, verb: string): void {
  traceOperation(engine, link, "<<-", `${verb} ${describeMessage(m)}`);
  tracePayload(engine, link, "<<-", m);
}

function tracePayload(
  engine: OutputHost,
  link: Link,
  arrow: "<<-" | "->>",
  m: Message,
  isStripped = false,
): void {
  const { traceLength, traceHeaders } = engine.options;
  const start = m.payloadStart + (isStripped ? m.headerLength : 0);
  let end = m.payloadStart + m.size;
  if (traceHeaders) {
    if (m.headerLength === 0 || isStripped) return;
    // Without the empty line that ends the headers.
    end = m.payloadStart + m.headerLength;
    if (latin1(m.bytes, end - 4, end) === "\r\n\r\n") end -= 4;
  }
  if (end <= start) return;
  const cut = traceLength > 0 && end - start > traceLength;
  const stop = cut ? start + traceLength : end;
  const text = goQuote(latin1(m.bytes, start, stop));
  engine.world.log(
    "trace",
    link.label,
    `${arrow} MSG_PAYLOAD: [${cut ? `${text.slice(0, -1)}..."` : text}]`,
  );
}
