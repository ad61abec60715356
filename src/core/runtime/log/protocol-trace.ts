/** The protocol trace (`-V`): logs operations and payloads in nats-server's format. */
import type { QueueGroup } from "../../model/account/match.ts";
import { goQuote, latin1, type Latin1, latin1ToUtf8, trimBlanks } from "../../bytes/ascii.ts";
import type { OutputHost } from "../host.ts";
import type { Message } from "../../model/message.ts";
import { KIND_INTERNAL } from "../../model/link/kinds.ts";
import type { Link, Subscription } from "../../model/link/link.ts";

/** Decodes the text of a control line for the log. */
export function traceText(line: Latin1): string {
  return latin1ToUtf8(line);
}

/** The arguments `subject reply hdr size` of the message's control line. */
function describeMessage(m: Message): string {
  return traceText(trimBlanks(latin1(m.bytes, m.subjectStart, m.payloadStart)));
}

/** Logs one operation with an arrow for its direction. */
export function traceOperation(
  engine: OutputHost,
  link: Link,
  arrow: "<<-" | "->>" | "<->",
  text: string,
): void {
  engine.world.log("trace", link.label, `${arrow} [${text}]`);
}

/** Logs the removal of a client or leaf subscription. */
export function traceRemoval(engine: OutputHost, { link, sid }: Subscription): void {
  if (link.kind === KIND_INTERNAL || link.kind.carriesManyAccounts) return;
  traceOperation(engine, link, "<->", `DELSUB ${traceText(sid)}`);
}

/**
 * Logs an outgoing frame. `sid` is null for a server; `names` is a route's text before the subject.
 */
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
