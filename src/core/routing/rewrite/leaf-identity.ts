/**
 * Rewrites the account in `Nats-Request-Info` on leaf links. An outgoing request gets the name that
 * the hub uses for the account. An incoming request may name only the link's own account.
 */
import { latin1, type Latin1, latin1Bytes, latin1ToUtf8, utf8ToLatin1 } from "../../bytes/ascii.ts";
import { any, readStruct } from "../../bytes/json-struct.ts";
import type { RoutingHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import type { Message } from "../../model/message.ts";
import { hasRequestInfo, REQUEST_INFO, REQUEST_INFO_LINES } from "../../protocol/header-block.ts";
import { KEEP_REPLY, sameSubject } from "./rewrite.ts";

const INFO = /^(Nats-Request-Info:.*?"acc":")([^"\\]*)"/m;

/** Enters a rewritten message with the hub's name for the account. Null if nothing changes. */
export function enterForPeer(engine: RoutingHost, m: Message): Message | null {
  if (!hasRequestInfo(m.bytes, m.payloadStart, m.payloadStart + m.headerLength)) return null;
  const header = headerForPeer(engine, m);
  if (header === null) return null;
  return engine.router.rewriter.enter(m, sameSubject(m), KEEP_REPLY, header);
}

/**
 * Servers write one such header, with at most a user JWT. More or longer ones are removed unread.
 */
const MAX_LINES = 2;
const MAX_INFO = 32 * 1024;

/**
 * Enters a rewritten message whose request info names the link's account. Null if nothing changes.
 */
export function enterAsAccount(engine: RoutingHost, link: Link, m: Message): Message | null {
  if (!hasRequestInfo(m.bytes, m.payloadStart, m.payloadStart + m.headerLength)) return null;
  const header = latin1(m.bytes, m.payloadStart, m.payloadStart + m.headerLength);
  const name = utf8ToLatin1(link.account.name);
  let lines = 0;
  const rewritten = header.replace(REQUEST_INFO_LINES, (line, value: string) =>
    ++lines > MAX_LINES || value.length > MAX_INFO ? "" : lineWithAccount(line, value, name),
  );
  if (rewritten === header) return null;
  return engine.router.rewriter.enter(m, sameSubject(m), KEEP_REPLY, latin1Bytes(rewritten));
}

/** Rewrites one header line to name `account`. A line that cannot be parsed is removed. */
function lineWithAccount(line: string, value: string, account: string): string {
  const parsed = readStruct(value, any);
  const info = parsed.ok ? parsed.value : null;
  if (typeof info !== "object" || info === null) return "";
  // Go's JSON decoder matches member names case-insensitively.
  const members = Object.entries(info).filter(([name]) => name.toLowerCase() !== "acc");
  const accounts = Object.entries(info).filter(([name]) => name.toLowerCase() === "acc");
  // Some decoders take the first of duplicate members, so look for escaped duplicates too.
  const isOnce = value.split('"acc"').length === 2 && !/\\u00[46][13]/.test(value);
  if (isOnce && accounts.length === 1 && accounts[0]?.[0] === "acc" && accounts[0][1] === account)
    return line;
  // Characters above U+00FF must stay escaped, because the header is written as Latin-1.
  const json = JSON.stringify({ acc: account, ...Object.fromEntries(members) }).replace(
    /[\u0100-\uffff]/g,
    (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  return `${REQUEST_INFO}: ${json}\r\n`;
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

/** What the hub of some link of this account calls it; "" if nobody accounts. */
function remoteName(engine: RoutingHost, account: string): string {
  for (const link of engine.accounts.get(account)?.leaves ?? []) {
    if (link.leaf?.solicited === true && link.leaf.remoteAccount !== "")
      return link.leaf.remoteAccount;
  }
  return "";
}
