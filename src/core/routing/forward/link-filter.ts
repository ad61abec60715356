/**
 * Runs the application's `filter` callback of a remote, which keeps, rewrites or drops a message.
 */
import { messageOf } from "../../bytes/error-text.ts";
import { copyOf, latin1, latin1Bytes } from "../../bytes/ascii.ts";
import type { RoutingHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import type { CrossingMessage, Rewritten } from "../../contract/remote-spec.ts";
import type { Message } from "../../model/message.ts";
import { hashBytes } from "../../subject/hash.ts";
import { isValidLiteral } from "../../subject/subject.ts";
import { KEEP_REPLY, sameSubject, type SubjectBytes } from "../rewrite/rewrite.ts";

/**
 * Calls `next` with the filtered message and returns its result, or 0 if the message is dropped.
 */
export function filtered(
  engine: RoutingHost,
  link: Link,
  m: Message,
  direction: CrossingMessage["direction"],
  next: (m: Message) => number,
): number {
  const verdict = ask(engine, link, m, direction);
  if (verdict === "keep") return next(m);
  const leaf = link.leaf;
  if (verdict === "drop" || leaf === null) {
    if (leaf !== null && direction === "out") leaf.refusedOut++;
    else if (leaf !== null) leaf.refusedIn++;
    return 0;
  }
  const view = engine.router.rewriter.enter(
    m,
    subjectOf(engine, m, verdict),
    KEEP_REPLY,
    verdict.header,
  );
  if (view === null) return 0;
  const delivered = next(view);
  engine.router.rewriter.leave();
  return delivered;
}

/** Calls the filter. If it throws or returns an invalid subject, the message is dropped. */
function ask(
  engine: RoutingHost,
  link: Link,
  m: Message,
  direction: CrossingMessage["direction"],
): "keep" | "drop" | Rewritten {
  const headerEnd = m.payloadStart + m.headerLength;
  const message: CrossingMessage = {
    direction,
    subject: latin1(m.bytes, m.subjectStart, m.subjectEnd),
    reply: m.replyEnd === 0 ? "" : latin1(m.bytes, m.replyStart, m.replyEnd),
    header: copyOf(m.bytes, m.payloadStart, headerEnd),
    payload: copyOf(m.bytes, headerEnd, m.payloadStart + m.size),
  };
  try {
    const verdict = link.leaf?.filter?.(message) ?? "keep";
    if (typeof verdict === "string" || verdict.subject === null) return verdict;
    if (isValidLiteral(verdict.subject)) return verdict;
    engine.log("error", link, `filter: "${verdict.subject}" is not a valid subject`);
  } catch (error) {
    const text = messageOf(error);
    engine.log("error", link, `filter: ${text}`);
  }
  return "drop";
}

function subjectOf(engine: RoutingHost, m: Message, { subject }: Rewritten): SubjectBytes {
  if (subject === null) return sameSubject(m);
  const bytes = latin1Bytes(subject);
  return { bytes, hash: hashBytes(engine.accounts.hashKey, bytes, 0, bytes.length) };
}
