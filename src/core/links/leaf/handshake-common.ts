/** What both sides of a leaf link's handshake do: failing, gossip, joining in. */
import { logDomainBorder } from "./domain-border.ts";
import type { LinksHost } from "../host.ts";
import type { Fields } from "../../protocol/connect.ts";
import type { ClosedState } from "../../contract/closed-state.ts";
import { firstPing } from "../../runtime/schedule/deadlines.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import { fail, refuse } from "../../runtime/output/send.ts";
import { WIRE_ERRORS, type WireErrorName } from "../../protocol/errors.ts";

/** Inter-server protocol: 3 = knows message tracing. */
export const LEAF_PROTO = 3;
const MAX_FIRST_PING = 1000;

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

/** The same for one of the table's errors. */
export function refuseHandshake(engine: LinksHost, link: Link, error: WireErrorName): void {
  if (link.leaf !== null) link.leaf.lastError = WIRE_ERRORS[error].text;
  refuse(engine, link, error);
}

/**
 * What is wrong with a peer's name for its cluster, or null. Such a name stands on lines to other members of ours: with
 * a blank, a tab or a line end in it, whatever follows would be read as an order there.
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
  // A remote logs in with its own credentials, and shows the addresses that it knows.
  const address = (url: string): string => url.slice(url.lastIndexOf("@") + 1);
  const urls = fields.strings("leafnode_urls")?.map(address) ?? [];
  const websocket = fields.strings("ws_connect_urls")?.map(address) ?? [];
  if (link.leaf !== null && urls.length > 0) link.leaf.hubUrls = urls;
  if (urls.length > 0 || websocket.length > 0) engine.observer.gossip?.(link, urls, websocket);
}

/** Handshake done: the link takes part in interest, pings start. */
export function register(engine: LinksHost, link: Link): void {
  const leaf = link.leaf;
  // What was written on the way may have ended the link.
  if (leaf === null || !isOpen(link)) return;
  link.enter("register");
  logDomainBorder(engine, link, leaf);
  engine.output.announcer.announceNow();
  engine.output.announcer.open(link);
  // What could not be told of interest has ended it, and nobody waits for a link that is gone.
  if (!isOpen(link)) return;
  firstPing(engine, link, MAX_FIRST_PING);
  engine.observer.ready?.(link);
}
