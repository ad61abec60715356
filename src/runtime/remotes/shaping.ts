/** Applies `urgent`, `linger` and `max_bandwidth` to a server's leaf links. */
import type { Options } from "../../config/index.ts";
import type { BaseEngine, Link } from "../../core/index.ts";
import { authenticatedName, explicitEntries, templateEntry } from "../spool/leaf-entries.ts";
import { namedSubjects } from "../spool/wanted.ts";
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
  const entries = explicitEntries(all.spools, link);
  // A spool and its link must agree on what is urgent.
  const explicit = entries.find(({ subjects }) => subjects.length > 0) ?? entries[0];
  const own =
    explicit ?? templateEntry(all.spools, link.account.name, engine.options.systemAccount);
  const name = explicit === undefined ? authenticatedName(link) : explicit.user;
  engine.protocols.leaf.shape(link, {
    urgent: namedSubjects(own?.urgent ?? all.urgent, name),
    linger: own?.linger ?? all.linger,
    maxBandwidth: own?.maxBandwidth ?? all.maxBandwidth,
  });
}

/** Applies reloaded options. The links stay up. */
export function reshapeLinks(server: ShapingServer): void {
  for (const remote of server.remotes.all) remote.shapeLink();
  for (const link of server.engine.links.values()) shapeIncoming(server, link);
}
