/** What a compressed link may unpack to before its peer has proved who it is. */
import { isOpen, type Link } from "../model/link/link.ts";
import type { LinksHost } from "./host.ts";

/** A verb, a line end, and the PING that clients send along with CONNECT. */
const BESIDE_THE_LINE = 64;

/**
 * The most that a compressed block or message of a link may unpack to now, after `unpacked` bytes so far. Before
 * authentication that is a control line, and two in all: what is unpacked may be WebSocket frames, which never end a line.
 * 0: nothing before the transport's next `resume`.
 */
export function roomFor(engine: LinksHost, link: Link, unpacked: number): number {
  if (!isOpen(link) || link.state === "authenticating") return 0;
  // Only a WebSocket's own compression has messages for units; they follow the link's limit as it is now.
  if (link.state !== "awaitingConnect")
    return link.deflate && link.maxPayload > 0 ? link.maxPayload : Infinity;
  const line = engine.options.maxControlLine * link.kind.controlLines + BESIDE_THE_LINE;
  if (!link.kind.isServer && engine.authenticator.admitsWithoutConnect(link.connectionType))
    return Infinity;
  return Math.max(1, Math.min(line, 2 * line - unpacked));
}
