/**
 * HOT PATH (bench rows over routes). The forwarding rules and the frames of a route:
 *
 *     RMSG account subject …
 *     HMSG account subject …
 *     LMSG origin account subject … (from a leaf node)
 *
 * A route that is dedicated to one account omits the account's name.
 */
import { MIN_SLICE_SIZE } from "../../protocol/frame-builder.ts";
import { copyBytes } from "../../bytes/put.ts";
import { latin1, type Latin1, utf8ToLatin1 } from "../../bytes/ascii.ts";
import type { ChosenGroups, Forwarder, RoutingHost } from "../host.ts";
import type { Account } from "../../model/account/account.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import type { Match } from "../../model/account/match.ts";
import { IMPORTED_AS_REQUEST, IMPORTED_NOT, type Message } from "../../model/message.ts";
import { traceDelivery } from "../../runtime/log/protocol-trace.ts";
import { fitsLine, largestMessage, longestLine } from "../../runtime/output/server-limits.ts";
import {
  appendPayload,
  countOut,
  LINE_ROOM,
  MSG_AND_BLANK,
  writeSizes,
} from "../deliver/deliver-one.ts";
import { writeArguments, writeNames, writeToken } from "./server-frame.ts";
import { isSubjectToIsolation } from "./to-leaf.ts";
import { ISOLATED, NO_CLUSTER } from "../../model/interest/member-interest.ts";
import { isExported } from "./export-permissions.ts";
import { deliverTracedToServer } from "../trace/deliver-traced.ts";

const UPPER_H = 72;
const UPPER_L = 76;
const UPPER_R = 82;
/** Two lengths of nine digits, and the blanks between the arguments. */
const SIZES_AND_BLANKS = 23;

export const TO_ROUTE: Forwarder = {
  isEcho: isRouteEcho,
  permitsMember,
  prefixLength: (source, account) => account.wireName.length + originOf(source).length,
  send: sendToRoute,
};

/**
 * A message crosses at most one route, because members announce their own interest to each other
 * and each has its own link to a hub. Only what a service import passed on here, or an answer that
 * a gateway prefix routed here, may cross a second.
 */
function isRouteEcho(source: Link | null, m: Message): boolean {
  if (source === null) return false;
  if (source.route !== null) return !m.isOfService && !m.isRoutedAnswer;
  // The hub has sent a request to each member, and their accounts import the same services.
  const isForAll = m.imported === IMPORTED_NOT || m.imported === IMPORTED_AS_REQUEST;
  return source.leaf?.isSpoke === true && isForAll;
}

/**
 * A member in the leaf cluster that the message came from is never chosen. A member behind an
 * isolated link is not chosen for a leaf's message, because its server would drop the message.
 * nats-server does not mark such members, so this server's own `isolate` is assumed for it.
 */
function permitsMember(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  { link, queue, origin }: Subscription,
): boolean {
  if (!isExported(link, m, queue)) return false;
  if (origin === "" || source === null || m.imported !== IMPORTED_NOT) return true;
  const isIsolated = origin === ISOLATED || engine.options.leaf.isolated;
  if (isIsolated && isSubjectToIsolation(source, m)) return false;
  return origin === NO_CLUSTER || origin !== (source.leaf?.remoteCluster ?? source.route?.origin);
}

/** The cluster of the leaf node that a message came from, as routes name it. Otherwise "". */
function originOf(source: Link | null): Latin1 {
  if (source === null) return "";
  if (source.leaf !== null) return utf8ToLatin1(source.leaf.remoteCluster || NO_CLUSTER);
  return source.route?.origin ?? "";
}

function sendToRoute(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
  link: Link,
  groups: ChosenGroups,
): number {
  // All subscriptions of a result belong to the account of the message.
  const sub = (groups?.[0]?.subs ?? match.result.servers)[0];
  if (sub === undefined) return 0;
  return sendInAccount(engine, source, m, sub.account, link, groups);
}

/** Sends `m` over a route or a gateway, whatever interest the peer has announced. */
export function sendInAccount(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  account: Account,
  link: Link,
  groups: ChosenGroups,
): number {
  if (m.trace !== null) return writeTraced(engine, source, m, account, link, groups);
  return writeIfExported(engine, source, m, account, link, groups);
}

/** Separate from `sendInAccount`, where the closure would allocate a context for every message. */
function writeTraced(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  account: Account,
  link: Link,
  groups: ChosenGroups,
): number {
  return deliverTracedToServer(engine, link, m, (view) =>
    writeIfExported(engine, source, view, account, link, groups),
  );
}

/** Checks the cluster's export permissions, and appends the frame to the route's outbox. */
function writeIfExported(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  account: Account,
  link: Link,
  groups: ChosenGroups,
): number {
  const { route, out } = link;
  if (!isExported(link, m, "")) return 0;
  const isDedicated = route !== null && route.isDedicated;
  let origin = m.imported === IMPORTED_NOT && route?.knowsOrigins === true ? originOf(source) : "";
  if (origin === NO_CLUSTER && route?.knowsNameless !== true) origin = "";
  const name = isDedicated ? "" : account.wireName;
  const prefix = name.length + origin.length;
  const line = prefix + m.payloadStart - m.subjectStart + LINE_ROOM;
  const isUnusual = m.size >= MIN_SLICE_SIZE || line > longestLine(engine, link);
  if (isUnusual && !fits(engine, link, account, m, prefix)) return 0;
  if (m.headerEnd !== 0 && !link.headers) {
    writeWithoutHeaders(link, m, account, origin, groups);
  } else {
    const isSliced = m.size >= MIN_SLICE_SIZE;
    let room = (isSliced ? m.payloadStart : m.frameEnd) - m.subjectStart + LINE_ROOM + name.length;
    if (groups !== null) for (const group of groups) room += group.name.length + 1;
    const slab = out.reserve(room + origin.length);
    const { bytes } = slab;
    let at = out.position;
    bytes[at] = origin !== "" ? UPPER_L : m.headerEnd === 0 ? UPPER_R : UPPER_H;
    slab.view.setInt32(at + 1, MSG_AND_BLANK, true);
    at += 5;
    if (origin !== "") at = writeToken(bytes, at, origin);
    if (name !== "") at = writeToken(bytes, at, name);
    const end = isSliced ? 0 : m.frameEnd;
    if (origin !== "" && m.headerEnd === 0) {
      // LMSG always has a header length.
      at = writeToken(bytes, writeNames(slab, at, m, groups), "0");
      out.advance(writeSizes(slab, at, m, end));
    } else out.advance(writeArguments(slab, at, m, groups, end));
    if (isSliced) appendPayload(engine, out, m);
  }
  countOut(engine, link, m.size);
  if (engine.options.trace) {
    const verb = m.headerEnd !== 0 && link.headers ? "HMSG" : "RMSG";
    const names = [origin === "" ? verb : `LMSG ${origin}`];
    if (!isDedicated) names.push(account.wireName);
    traceDelivery(engine, link, m, null, groups, names.join(" "));
  }
  return 1;
}

/** The last check of a frame, on every path to a shared link. Queue groups were checked before. */
function fits(
  engine: RoutingHost,
  link: Link,
  account: Account,
  m: Message,
  prefix: number,
): boolean {
  const names = m.subjectEnd - m.subjectStart + m.replyEnd - m.replyStart;
  if (!fitsLine(engine, link, account, prefix + names + SIZES_AND_BLANKS)) return false;
  if (m.size <= largestMessage(engine)) return true;
  engine.limits.report("server_message", account.name);
  return false;
}

/** Strips the headers for a peer that does not support them. */
function writeWithoutHeaders(
  link: Link,
  m: Message,
  account: Account,
  origin: Latin1,
  groups: ChosenGroups,
): void {
  const { out } = link;
  const parts: string[] = [origin === "" ? "RMSG" : `LMSG ${origin}`];
  if (link.route?.isDedicated !== true) parts.push(account.wireName);
  parts.push(latin1(m.bytes, m.subjectStart, m.subjectEnd));
  if (groups !== null) parts.push(m.replyEnd === 0 ? "|" : "+");
  if (m.replyEnd !== 0) parts.push(latin1(m.bytes, m.replyStart, m.replyEnd));
  for (const group of groups ?? []) parts.push(group.name);
  if (origin !== "") parts.push("0");
  parts.push(String(m.size - m.headerLength));
  const line = `${parts.join(" ")}\r\n`;
  const from = m.payloadStart + m.headerLength;
  const slab = out.reserve(line.length + m.frameEnd - from);
  let at = out.position;
  for (let i = 0; i < line.length; i++) slab.bytes[at++] = line.charCodeAt(i);
  out.advance(copyBytes(slab, at, m, from, m.frameEnd));
}
