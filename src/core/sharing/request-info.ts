/**
 * Builds the JSON that describes a client, for the `Nats-Request-Info` header of service imports,
 * for latency metrics and for advisories.
 */
import type { Identity } from "../model/link/identity.ts";
import { clientTypeOf } from "../contract/contract.ts";
import { latin1, type Latin1, latin1Bytes, latin1ToUtf8, utf8Bytes } from "../bytes/ascii.ts";
import { readStruct, string, struct } from "../bytes/json-struct.ts";
import { rfc3339 } from "../bytes/time.ts";
import type { SharingHost } from "./host.ts";
import {
  hasRequestInfo,
  replaceLines,
  REQUEST_INFO,
  REQUEST_INFO_LINES,
  VERSION_LINE,
  withoutRequestInfo,
} from "../protocol/header-block.ts";
import { repeatAge } from "../subject/spool-reply.ts";
import { KIND_LEAF } from "../model/link/kinds.ts";
import { requesterOf, Link } from "../model/link/link.ts";
import type { Message } from "../model/message.ts";

const FAST_BATCH = ".$FI";
const DOLLAR = 36;

/** How much the exporter learns about a requester. */
export interface InfoDetail {
  /** The intermediate account in a chain of imports; "" if none. */
  readonly through: string;
  /** Everything (`share`), or only the account and the round-trip time. */
  readonly full: boolean;
  /** Include the server's name and cluster even without `full`. */
  readonly server: boolean;
  readonly hidesToken?: boolean;
}

/** A sender as JSON members in nats-server's order; empty ones are left out. */
export function clientInfoJson(engine: SharingHost, link: Identity, detail: InfoDetail): string {
  const { options } = engine;
  const { full } = detail;
  const server = full || detail.server;
  if ("feature" in link) {
    return JSON.stringify({
      acc: link.account.name,
      svc: detail.through || undefined,
      server: server ? options.serverName : undefined,
      kind: full ? link.feature : undefined,
    });
  }
  const user = link.user;
  const isLeaf = link.kind === KIND_LEAF;
  const members: readonly (readonly [string, string | number])[] = [
    ["start", full ? rfc3339(engine.world.date(link.opened)) : ""],
    ["host", full ? link.host : ""],
    ["id", full ? link.id : 0],
    ["acc", link.account.name],
    ["svc", detail.through],
    ["user", full ? (user?.authorizedUser ?? "") : ""],
    ["name", full ? link.name : ""],
    ["lang", full ? (link.peer?.lang ?? "") : ""],
    ["ver", full ? (link.peer?.version ?? "") : ""],
    ["rtt", Math.round(link.rtt * 1e6)],
    ["server", server ? (link.leaf?.remoteName ?? options.serverName) : ""],
    ["cluster", server ? options.clusterName : ""],
    ["jwt", full && detail.hidesToken !== true ? (user?.jwt ?? "") : ""],
    ["issuer_key", full ? (user?.issuerKey ?? "") : ""],
    ["name_tag", full ? (user?.nameTag ?? "") : ""],
  ];
  const parts = members
    .filter(([, value]) => value !== "" && value !== 0)
    .map(([name, value]) => `"${name}":${JSON.stringify(value)}`);
  if (full && user !== null && user.tags.length > 0)
    parts.push(`"tags":${JSON.stringify(user.tags)}`);
  if (full) {
    parts.push(`"kind":"${isLeaf ? "Leafnode" : "Client"}"`);
    const type = clientTypeOf(link.connectionType);
    if (!isLeaf) parts.push(`"client_type":"${type}"`);
  }
  return `{${parts.join(",")}}`;
}

/** The header blocks of one import, remembered per login until its round-trip time changes. */
export class RequestInfo {
  readonly #engine: SharingHost;
  readonly #detail: InfoDetail;
  #known: WeakMap<object, { readonly rtt: number; readonly block: Uint8Array }> | null = null;
  #requester: object | null = null;
  #rtt = 0;
  #block: Uint8Array = new Uint8Array(0);

  constructor(engine: SharingHost, detail: InfoDetail) {
    this.#engine = engine;
    this.#detail = detail;
  }

  /** The message's headers with the request info of `link`, replacing any existing one. */
  header(link: Identity, m: Message, to: Latin1): Uint8Array {
    const sent = this.#engine.router.rewriter.asSent(m);
    const needsReply =
      sent.replyEnd !== 0 && (isOfFastBatch(sent) || isRepeat(sent) || isPull(to, m));
    const block = needsReply ? this.#withReply(link, sent) : this.#blockOf(link);
    if (m.headerEnd === 0) return block;
    const old = latin1(m.bytes, m.payloadStart, m.payloadStart + m.headerLength);
    return replaceLines(
      old,
      REQUEST_INFO_LINES,
      latin1(block, VERSION_LINE.length, block.length - 2),
    );
  }

  /**
   * Adds the original reply, which the import replaces. JetStream needs it for a fast batch's id,
   * for a spool's mark, and to check that a pull requester is still subscribed.
   */
  #withReply(link: Identity, m: Message): Uint8Array {
    const reply = JSON.stringify(latin1ToUtf8(latin1(m.bytes, m.replyStart, m.replyEnd)));
    const json = clientInfoJson(this.#engine, link, this.#detail);
    return blockWith(`${json.slice(0, -1)},"reply":${reply}}`);
  }

  #blockOf(link: Identity): Uint8Array {
    const isLink = link instanceof Link;
    const requester = isLink ? requesterOf(link) : link;
    const rtt = isLink ? link.rtt : 0;
    if (requester === this.#requester && rtt === this.#rtt) return this.#block;
    this.#known ??= new WeakMap();
    let known = this.#known.get(requester);
    if (known === undefined || known.rtt !== rtt) {
      const json = clientInfoJson(this.#engine, link, this.#detail);
      known = { rtt, block: blockWith(json) };
      this.#known.set(requester, known);
    }
    this.#requester = requester;
    this.#rtt = known.rtt;
    return (this.#block = known.block);
  }
}

/** The headers of a message that has no sender, without any request info. Null if it has none. */
export function anonymousHeader({ bytes, payloadStart, headerLength }: Message): Uint8Array | null {
  const end = payloadStart + headerLength;
  if (!hasRequestInfo(bytes, payloadStart, end)) return null;
  return latin1Bytes(withoutRequestInfo(latin1(bytes, payloadStart, end)));
}

const ACCOUNTS = struct("requester", { acc: string, svc: string });

/** Whether the request info in a header block names another account than this, or is unreadable. */
export function namesOtherAccount(header: Latin1, account: string): boolean {
  for (const [, value = ""] of header.matchAll(REQUEST_INFO_LINES)) {
    const info = readStruct(latin1ToUtf8(value as Latin1), ACCOUNTS);
    if (!info.ok) return true;
    const { acc = "", svc = "" } = info.value;
    if ([acc, svc].some((name) => name !== "" && name !== account)) return true;
  }
  return false;
}

function blockWith(json: string): Uint8Array {
  return utf8Bytes(`${VERSION_LINE}${REQUEST_INFO}: ${json}\r\n\r\n`);
}

const isRepeat = (m: Message): boolean => repeatAge(m.bytes, m.replyStart, m.replyEnd) >= 0;

function isOfFastBatch({ bytes, replyStart, replyEnd }: Message): boolean {
  const at = replyEnd - FAST_BATCH.length;
  return at >= replyStart && bytes[at + 1] === DOLLAR && latin1(bytes, at, replyEnd) === FAST_BATCH;
}

function isPull(to: Latin1, m: Message): boolean {
  if (to.charCodeAt(0) !== DOLLAR) return false;
  if (!to.startsWith("$JS.ACK.")) return to.startsWith("$JS.API.CONSUMER.MSG.NEXT.");
  const body = m.payloadStart + m.headerLength;
  return latin1(m.bytes, body, Math.min(body + 4, m.payloadStart + m.size)) === "+NXT";
}
