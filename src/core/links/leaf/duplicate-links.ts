/**
 * One link of an account into a cluster, whatever the remotes say: over two, every message would come twice and go
 * twice. Clusters of the same name may be different ones; the addresses that hubs tell of show which are joined.
 */
import type { LinksHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import { failHandshake } from "./handshake-common.ts";

const LONG_DELAY = 30_000;

/**
 * Asked when the handshake is over, and whenever a hub tells of its cluster. True: this link has ended. A link that carries
 * messages already is never given up for one that does not.
 */
export function endsSecondLink(engine: LinksHost, link: Link): boolean {
  for (const other of link.account.leaves) {
    if (other === link || !areJoined(link, other)) continue;
    const isNewer = !link.isRegistered || other.id < link.id;
    const [first, second] = isNewer ? [other, link] : [link, other];
    refuseBehind(engine, second, first);
    if (second === link) return true;
  }
  return false;
}

function areJoined({ leaf: one }: Link, { leaf: other }: Link): boolean {
  if (one?.solicited !== true || other?.solicited !== true) return false;
  if (!one.isSpoke || !other.isSpoke || one.remoteCluster === "") return false;
  if (one.remoteCluster !== other.remoteCluster) return false;
  if (one.remoteAccount !== other.remoteAccount) return false;
  // Hubs that keep their addresses to themselves are told apart by the name alone.
  const isSilent = one.hubUrls.length === 0 || other.hubUrls.length === 0;
  return isSilent || one.hubUrls.some((url) => other.hubUrls.includes(url));
}

function refuseBehind(engine: LinksHost, link: Link, first: Link): void {
  const { leaf, account } = link;
  if (leaf === null) return;
  const through = `account "${account.label}" has one through "${first.leaf?.remoteName ?? ""}"`;
  const text = `Second link to cluster "${leaf.remoteCluster}" refused, as messages would arrive twice`;
  leaf.behind = first;
  leaf.connectDelay = LONG_DELAY;
  failHandshake(engine, link, `${text}: ${through}`, "Duplicate Remote LeafNode Connection");
}
