/**
 * Refuses a second leaf link from one account to the same cluster, because it would duplicate every
 * message. Different clusters may share a name, so the URLs that hubs advertise are compared too.
 */
import type { LinksHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import { failHandshake } from "./handshake-common.ts";

const LONG_DELAY = 30_000;

/**
 * Closes the newer of two links to one cluster, and returns whether that was `link`. Runs after the
 * handshake and on each topology update. An established link always wins over one in its handshake.
 */
export function closeDuplicateLink(engine: LinksHost, link: Link): boolean {
  for (const other of link.account.leaves) {
    if (other === link || !leadToSameCluster(link, other)) continue;
    const isNewer = !link.isRegistered || other.id < link.id;
    const [first, second] = isNewer ? [other, link] : [link, other];
    refuseDuplicate(engine, second, first);
    if (second === link) return true;
  }
  return false;
}

function leadToSameCluster({ leaf: one }: Link, { leaf: other }: Link): boolean {
  if (one?.solicited !== true || other?.solicited !== true) return false;
  if (!one.isSpoke || !other.isSpoke || one.remoteCluster === "") return false;
  if (one.remoteCluster !== other.remoteCluster) return false;
  if (one.remoteAccount !== other.remoteAccount) return false;
  // If a hub advertises no URLs, the cluster name alone decides.
  const isSilent = one.hubUrls.length === 0 || other.hubUrls.length === 0;
  return isSilent || one.hubUrls.some((url) => other.hubUrls.includes(url));
}

function refuseDuplicate(engine: LinksHost, link: Link, first: Link): void {
  const { leaf, account } = link;
  if (leaf === null) return;
  const through = `account "${account.label}" has one through "${first.leaf?.remoteName ?? ""}"`;
  const text = `Second link to cluster "${leaf.remoteCluster}" refused, as messages would arrive twice`;
  leaf.duplicateOf = first;
  leaf.connectDelay = LONG_DELAY;
  failHandshake(engine, link, `${text}: ${through}`, "Duplicate Remote LeafNode Connection");
}
