/** Keeps a login from using the reply subjects or the server name of another. A browser does not load this. */
import { goQuote, type Latin1, quoteText } from "../bytes/ascii.ts";
import type { Link } from "../model/link/link.ts";
import { type Message, replyOf } from "../model/message.ts";
import { hasForeignReply } from "../routing/replies/own-replies.ts";
import { logViolation } from "../runtime/log/violations.ts";
import { GATEWAY_PREFIX_LENGTH, hasReplyPrefix } from "../subject/gateway-reply.ts";
import { isAckSubject } from "../subject/jetstream-subjects.ts";
import type { LinksHost } from "./host.ts";

const DOLLAR = 36;
/**
 * A subject of JetStream's or the system's API, after a prefix that gateways would strip. A stream may
 * be named API, so `ACK` and `FC` are no domains.
 */
const API_CALL =
  /^(?:_GR_\..{14}|\$GR\..{5})?(\$(?:JS\.(?:(?!ACK\.|FC\.)[^.]+\.)?API|SYS\.REQ)\..*)/s;

/** Unlike the identity, a JWT's name stays the same when a device gets a new key. */
const loginName = ({ user }: Link): string => user?.nameTag || (user?.identity ?? "");

/**
 * The links with the same `server_name` that a new leaf link replaces. It stays beside those of other
 * logins: a refusal would lock the rightful device out whenever the copy has connected first.
 */
export function replacedBy(engine: LinksHost, link: Link, named: readonly Link[]): readonly Link[] {
  if (engine.options.confinesLogins !== true) return named;
  const name = loginName(link);
  const other = named.find((one) => loginName(one) !== name);
  if (other === undefined) return named;
  const logins = `The logins ${quoteText(name)} and ${quoteText(loginName(other))}`;
  const text = `${logins} both use the server_name ${quoteText(other.name)}`;
  engine.log("warn", link, `${text}. Give each server its own server_name`);
  return named.filter((one) => loginName(one) === name);
}

/** HOT PATH. Removes a foreign reply subject. Returns null, or a function that puts it back. */
export function removeForeignReply(engine: LinksHost, link: Link, m: Message): (() => void) | null {
  if (m.replyEnd === 0) return null;
  if (callsApi(engine, link, m)) return removeReply(m);
  if (engine.options.confinesLogins !== true) return null;
  return hasForeignReply(engine, link, m) ? removeReply(m) : null;
}

/**
 * HOT PATH. Whether the answer would be an API request that may not come over this leaf link. A service
 * answers with its own permissions, and nobody waits for an answer there, so this needs no setting.
 */
function callsApi(engine: LinksHost, link: Link, m: Message): boolean {
  const filter = link.leaf?.receiveFilter ?? null;
  // Only a leaf node enforces the border between JetStream domains on what it receives.
  const border = link.leaf?.isSpoke === true ? link.leaf.quietReceive : null;
  if (filter === null && border === null) return false;
  const { bytes, replyStart, replyEnd } = m;
  const start =
    replyStart + (hasReplyPrefix(bytes, replyStart, replyEnd) ? GATEWAY_PREFIX_LENGTH : 0);
  if (bytes[start] !== DOLLAR || isAckSubject(bytes, start, replyEnd)) return false;
  const reply = replyOf(m);
  const call = API_CALL.exec(reply)?.[1] as Latin1 | undefined;
  if (call === undefined) return false;
  if (filter?.allows(call) !== false && border?.allows(call) !== false) return false;
  engine.limits.report("api_reply", link.account.name);
  const text = `Removed the reply subject ${goQuote(reply)}, because the link may not publish to it`;
  logViolation(engine, link, text);
  return true;
}

/** The parser reuses the frame for an identical control line, which must be counted too. */
function removeReply(m: Message): () => void {
  const [start, end] = [m.replyStart - m.subjectStart, m.replyEnd - m.subjectStart];
  m.replyStart = m.replyEnd = 0;
  // Receivers now get a line that is built from the tokens, and no run can copy the original.
  m.restStart = -1;
  return () => {
    m.replyStart = m.subjectStart + start;
    m.replyEnd = m.subjectStart + end;
  };
}
