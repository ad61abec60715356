/**
 * Who asks, on both sides of a leaf link. The account that `Nats-Request-Info` names has another name on a hub, if that
 * told us so; and what comes in over a link speaks for the link's account alone.
 */
import { latin1, type Latin1, latin1Bytes, latin1ToUtf8, utf8ToLatin1 } from "../../bytes/ascii.ts";
import { any, readStruct } from "../../bytes/json-struct.ts";
import type { RoutingHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import type { Message } from "../../model/message.ts";
import { linesOf } from "../../protocol/header-block.ts";
import { KEEP_REPLY, sameSubject } from "./rewrite.ts";

const INFO = /^(Nats-Request-Info:.*?"acc":")([^"\\]*)"/m;

/** Makes the message with the account's other name the engine's; null: the message stays as it is. */
export function enterForPeer(engine: RoutingHost, m: Message): Message | null {
  const header = headerForPeer(engine, m);
  if (header === null) return null;
  return engine.router.rewriter.enter(m, sameSubject(m), KEEP_REPLY, header);
}

const HEADER = "Nats-Request-Info";
const NAME = HEADER.toLowerCase();
const LINES = linesOf(HEADER);
/** Servers write one such line, with a user's token at most. What is beyond is not read, and goes. */
const MAX_LINES = 2;
const MAX_INFO = 32 * 1024;
const [TAB, LF, CR, BLANK] = [9, 10, 13, 32];

/** Binds what a leaf link says of a requester to the link's account; null: there is nothing to change. */
export function enterAsAccount(engine: RoutingHost, link: Link, m: Message): Message | null {
  if (!hasInfo(m)) return null;
  const header = latin1(m.bytes, m.payloadStart, m.payloadStart + m.headerLength);
  const name = utf8ToLatin1(link.account.name);
  let lines = 0;
  const bound = header.replace(LINES, (line, value: string) =>
    ++lines > MAX_LINES || value.length > MAX_INFO ? "" : boundLine(line, value, name),
  );
  if (bound === header) return null;
  return engine.router.rewriter.enter(m, sameSubject(m), KEEP_REPLY, latin1Bytes(bound));
}

/** No string is made of headers that say nothing of a requester. */
function hasInfo(m: Message): boolean {
  const { bytes } = m;
  const last = m.payloadStart + m.headerLength - NAME.length;
  for (let at = m.payloadStart; at < last; at++) {
    if (bytes[at] !== LF && bytes[at] !== CR) continue;
    let start = at + 1;
    while (start < last && (bytes[start] === BLANK || bytes[start] === TAB)) start++;
    let i = 0;
    while (i < NAME.length && lowerCase(bytes[start + i]) === NAME.charCodeAt(i)) i++;
    if (i === NAME.length) return true;
  }
  return false;
}

const lowerCase = (c: number = 0): number => (c >= 65 && c <= 90 ? c + 32 : c);

/** What cannot be read says nothing that others could believe, and goes. */
function boundLine(line: string, value: string, account: string): string {
  const parsed = readStruct(value, any);
  const info = parsed.ok ? parsed.value : null;
  if (typeof info !== "object" || info === null) return "";
  // Readers in Go take member names in any case.
  const members = Object.entries(info).filter(([name]) => name.toLowerCase() !== "acc");
  const said = Object.entries(info).filter(([name]) => name.toLowerCase() === "acc");
  // Of a member that comes twice, however it is spelt, some readers take the first.
  const isOnce = value.split('"acc"').length === 2 && !/\\u00[46][13]/.test(value);
  if (isOnce && said.length === 1 && said[0]?.[0] === "acc" && said[0][1] === account) return line;
  // Escapes may have stood for characters that are no bytes: they stay escapes.
  const json = JSON.stringify({ acc: account, ...Object.fromEntries(members) }).replace(
    /[\u0100-\uffff]/g,
    (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  return `${HEADER}: ${json}\r\n`;
}

function headerForPeer(engine: RoutingHost, m: Message): Uint8Array | null {
  const header = latin1(m.bytes, m.payloadStart, m.payloadStart + m.headerLength);
  const match = INFO.exec(header);
  if (match === null) return null;
  const [whole, head = "", name = ""] = match;
  const remote = utf8ToLatin1(remoteName(engine, latin1ToUtf8(name as Latin1)));
  if (remote === "" || remote === name) return null;
  return latin1Bytes(header.replace(whole, () => `${head}${remote}"`));
}

/** What the hub of some link of this account calls it; "" if nobody said. */
function remoteName(engine: RoutingHost, account: string): string {
  for (const link of engine.accounts.get(account)?.leaves ?? []) {
    if (link.leaf?.solicited === true && link.leaf.remoteAccount !== "")
      return link.leaf.remoteAccount;
  }
  return "";
}
