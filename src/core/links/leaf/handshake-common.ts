/** Steps shared by both sides of the leaf handshake: errors, URL gossip and registration. */
import { logDomainBorder } from "./domain-border.ts";
import type { LinksHost } from "../host.ts";
import type { Fields } from "../../protocol/connect.ts";
import type { ClosedState } from "../../contract/closed-state.ts";
import { firstPing } from "../../runtime/schedule/deadlines.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import { fail, refuse, send } from "../../runtime/output/send.ts";
import { WIRE_ERRORS, type WireErrorName } from "../../protocol/errors.ts";
import { endLoopWithPeer } from "../gateway/leaf-loops.ts";

/** The server protocol version. Version 3 supports message tracing. */
const LEAF_PROTO = 3;

/** Below 3, the peer expects no trace events from this server and sends it no trace-only message. */
export const leafProto = ({ tracing }: LinksHost): number => (tracing === null ? 2 : LEAF_PROTO);
const MAX_FIRST_PING = 1000;

/** Starts a round trip of the handshake. Call it before sending what the peer will answer. */
export function beginStep({ now }: LinksHost, link: Link): void {
  if (link.leaf !== null) link.leaf.step = { at: now, bytes: wireBytesOf(link) };
}

/** The peer has answered, which is a sample of the line. */
export function endStep({ now }: LinksHost, link: Link): void {
  const { leaf, paced } = link;
  if (leaf === null || leaf.step.at === 0) return;
  paced?.window.handshakeStep(now - leaf.step.at, wireBytesOf(link) - leaf.step.bytes, now);
  leaf.step = { at: 0, bytes: 0 };
}

function wireBytesOf({ paced }: Link): number {
  const traffic = paced?.meter?.traffic();
  return traffic === undefined ? 0 : traffic.in.wire + traffic.out.wire;
}

/** Logs, sends `-ERR` and closes. */
export function failHandshake(
  engine: LinksHost,
  link: Link,
  text: string,
  reason: ClosedState,
): void {
  engine.log("error", link, text);
  if (link.leaf !== null) link.leaf.lastError = text;
  fail(engine, link, text, reason);
}

/** Like `failHandshake`, for an error from `WIRE_ERRORS`. */
export function refuseHandshake(engine: LinksHost, link: Link, error: WireErrorName): void {
  if (link.leaf !== null) link.leaf.lastError = WIRE_ERRORS[error].text;
  refuse(engine, link, error);
}

/**
 * Returns the error for an invalid cluster name, or null. The name is copied into control lines on
 * routes, where whitespace or a line end would inject protocol operations.
 */
export function clusterFault(cluster: string): WireErrorName | null {
  if (cluster === "_") return "clusterReserved";
  return /[ \p{Cc}]/u.test(cluster) ? "clusterSpaces" : null;
}

/** Closes without -ERR. */
export function endHandshake(engine: LinksHost, link: Link, text: string): void {
  engine.log("error", link, text);
  engine.close(link, "Protocol Violation");
}

export function gossip(engine: LinksHost, link: Link, fields: Fields): void {
  // Strip credentials from advertised URLs: a remote uses its own, and monitoring shows the URLs.
  const address = (url: string): string => url.slice(url.lastIndexOf("@") + 1);
  const urls = fields.strings("leafnode_urls")?.map(address) ?? [];
  const websocket = fields.strings("ws_connect_urls")?.map(address) ?? [];
  if (link.leaf !== null && urls.length > 0) link.leaf.hubUrls = urls;
  if (link.leaf !== null && websocket.length > 0) link.leaf.hubWebSocketUrls = websocket;
  if (urls.length > 0 || websocket.length > 0) engine.observer.gossip?.(link, urls, websocket);
}

/** Completes the handshake: starts the interest exchange and the ping timer. */
export function register(engine: LinksHost, link: Link): void {
  const leaf = link.leaf;
  // A write during the handshake may have closed the link.
  if (leaf === null || !isOpen(link)) return;
  if (engine.options.gateway !== null) endLoopWithPeer(engine, link);
  if (!isOpen(link)) return;
  link.enter("register");
  link.deadlines.moreTime = null;
  link.paced?.line.linked();
  logDomainBorder(engine, link, leaf);
  const first = engine.hooks.firstInterest?.(link);
  if (first) send(engine, link, `LS+ ${first}\r\n`);
  engine.hooks.leafOpening?.(link);
  engine.output.announcer.announceNow();
  engine.output.announcer.open(link);
  // Announcing the interest may have closed the link, which must then not be reported as ready.
  if (!isOpen(link)) return;
  firstPing(engine, link, MAX_FIRST_PING);
  engine.observer.ready?.(link);
}
