/** Applies `urgent`, `linger` and `max_bandwidth` to a server's leaf links. */
import type { Options } from "../../config/index.ts";
import type { BaseEngine, Link } from "../../core/index.ts";
import { isEntryFor } from "../spool/wanted.ts";
import type { LeafRemotes } from "./leaf-remotes.ts";

interface ShapingServer {
  readonly engine: BaseEngine;
  readonly options: Options;
  readonly remotes: LeafRemotes;
}

/** An incoming link gets the values of its entry in `spools`, or else those of `leafnodes`. */
export function shapeIncoming({ engine, options }: ShapingServer, link: Link): void {
  if (link.leaf?.solicited !== false) return;
  const all = options.leafnodes;
  const entries = all.spools.filter((entry) => isEntryFor(entry, link));
  // A spool and its link must agree on what is urgent.
  const own = entries.find(({ subjects }) => subjects.length > 0) ?? entries[0];
  engine.protocols.leaf.shape(link, {
    urgent: own?.urgent ?? all.urgent,
    linger: own?.linger ?? all.linger,
    maxBandwidth: own?.maxBandwidth ?? all.maxBandwidth,
  });
}

/** Applies reloaded options. The links stay up. */
export function reshapeLinks(server: ShapingServer): void {
  for (const remote of server.remotes.all) remote.shapeLink();
  for (const link of server.engine.links.values()) shapeIncoming(server, link);
}
