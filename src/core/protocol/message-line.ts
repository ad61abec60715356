/**
 * Parses the arguments of a message's control line. Only servers send the forms with queues:
 *
 *     subject [reply] size      subject + reply queue… size      subject | queue… size
 *
 * With headers, the header length precedes the size. The caller parses what precedes the subject
 * (an account, or the origin cluster of a leaf node).
 */
import { latin1, type Latin1, latin1ToUtf8, parseSize, trimBlanks } from "../bytes/ascii.ts";
import { hashBytes, type HashKey } from "../subject/hash.ts";
import { type Frame, isCanonical, type Tokens } from "./message.ts";

export const NO_QUEUES: readonly string[] = [];

/** The errors of a message line, as nats-server logs them. */
export type MessageFault =
  | "Parse Error"
  | "Bad or Missing Reply Indicator"
  | "Bad or Missing Header Size"
  | "Bad or Missing Size"
  | "Header Size larger then TotalSize";

/** Fills `m` from the tokens of a line that ends at `end`, the subject being the one at `first`. */
export function readMessageLine(
  m: Frame,
  key: HashKey,
  bytes: Uint8Array,
  tokens: Tokens,
  line: { readonly first: number; readonly end: number; readonly headers: boolean },
): MessageFault | null {
  const { first, headers } = line;
  const { starts, ends, count } = tokens;
  const numbers = headers ? 2 : 1;
  if (count < first + 1 + numbers) return "Parse Error";
  m.matchedIn = null;
  m.subjectStart = starts[first] as number;
  m.subjectEnd = ends[first] as number;
  m.hash = hashBytes(key, bytes, m.subjectStart, m.subjectEnd);
  m.replyStart = m.replyEnd = 0;
  m.queues = NO_QUEUES;
  const names = count - numbers - first;
  let reply = names === 2 ? first + 1 : 0;
  if (names > 2) {
    const indicator = latin1(bytes, starts[first + 1] as number, ends[first + 1] as number);
    if (indicator !== "+" && indicator !== "|") return "Bad or Missing Reply Indicator";
    if (indicator === "+") reply = first + 2;
    const queues: string[] = [];
    for (let k = first + (reply > 0 ? 3 : 2); k < count - numbers; k++)
      queues.push(latin1(bytes, starts[k] as number, ends[k] as number));
    m.queues = queues;
  }
  if (reply > 0) {
    m.replyStart = starts[reply] as number;
    m.replyEnd = ends[reply] as number;
  }
  m.sizeStart = starts[count - 1] as number;
  m.sizeEnd = ends[count - 1] as number;
  m.headerStart = headers ? (starts[count - 2] as number) : 0;
  m.headerEnd = headers ? (ends[count - 2] as number) : 0;
  m.size = parseSize(bytes, m.sizeStart, m.sizeEnd);
  m.headerLength = headers ? parseSize(bytes, m.headerStart, m.headerEnd) : 0;
  if (m.headerLength < 0) return "Bad or Missing Header Size";
  if (m.size < 0) return "Bad or Missing Size";
  if (m.headerLength > m.size) return "Header Size larger then TotalSize";
  m.restStart =
    names <= 2 && isCanonical(bytes, tokens, line.end) ? (starts[first + 1] as number) : -1;
  if (headers && m.headerLength === 0) {
    m.headerStart = m.headerEnd = 0;
    m.restStart = -1;
  }
  m.isRepeatable = headers && m.restStart >= 0;
  return null;
}

const REPLY_FAULT = "Bad or Missing Reply Indicator";

/** Formats a bad line for the log. As in nats-server, some errors show it as a list of tokens. */
export function describeFault(fault: MessageFault, line: Latin1): string {
  if (fault !== "Parse Error" && fault !== "Bad or Missing Size" && fault !== REPLY_FAULT)
    return `'${latin1ToUtf8(line)}'`;
  const words = latin1ToUtf8(trimBlanks(line)).split(/[ \t]+/);
  return fault === REPLY_FAULT ? `'${words[1] ?? ""}'` : `'[${words.join(" ")}]'`;
}
