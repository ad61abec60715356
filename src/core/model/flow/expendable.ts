/**
 * The messages on a leaf link whose loss harms nobody, so that the link's end does not count them:
 * heartbeats, and the traffic of mirrors and sources, which fetch again what they have missed.
 */
import { isText } from "../../bytes/ascii.ts";
import type { Message } from "../message.ts";

const HEARTBEAT = "NATS/1.0 100";
const REPLY = "$JSC.R.";
const CONTROL = [REPLY, "$JS.FC."];
const DELIVERIES = ["$JS.S.", "$JS.M."];
const DOLLAR = 36;

/** HOT PATH. */
export function isExpendable(m: Message): boolean {
  const { bytes, subjectStart, subjectEnd } = m;
  if (m.isExpendable) return true;
  if (m.headerEnd !== 0 && hasPrefix(HEARTBEAT, bytes, m.payloadStart, m.payloadStart + m.size))
    return true;
  if (bytes[subjectStart] !== DOLLAR) return false;
  if (hasPrefix(REPLY, bytes, m.replyStart, m.replyEnd)) return true;
  for (const one of CONTROL) if (hasPrefix(one, bytes, subjectStart, subjectEnd)) return true;
  // This server's own consumers set the flag, because they know whether their stream keeps the message.
  if (m.identity !== null) return false;
  for (const one of DELIVERIES) if (hasPrefix(one, bytes, subjectStart, subjectEnd)) return true;
  return false;
}

function hasPrefix(prefix: string, bytes: Uint8Array, start: number, end: number): boolean {
  return end - start >= prefix.length && isText(prefix, bytes, start, start + prefix.length);
}
