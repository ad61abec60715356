/**
 * HOT PATH (bench rows over leaf links). The rule against echo, for every way on which a message leaves over a leaf
 * link: plain interest, queue groups, shared frames, imports.
 */
import type { LeafState } from "../../model/link/leaf-state.ts";
import type { Link } from "../../model/link/link.ts";
import { IMPORTED_AS_REQUEST, IMPORTED_NOT, type Message } from "../../model/message.ts";

/**
 * Whether the leaf link `to` would take `m` back to where it came from, over `source`.
 *
 * Within one account that is the cluster it came from. Another account's links never saw an imported message, so it
 * may go to the same cluster; but it does not go from one hub to another (or to the same one): an import there would
 * send it round for ever, and loop detection, which is one account's own, would not see it.
 */
export function isEcho(source: Link | null, m: Message, to: Link): boolean {
  // An answer that was awaited here may be for somebody where it came from, in another account.
  if (to === source && (to.route === null || !m.isOfService)) return true;
  const from = source === null ? null : source.leaf;
  const leaf = to.leaf;
  if (source === null || from === null || leaf === null) return staysHere(source, m, to);
  if (m.imported !== IMPORTED_NOT)
    return (from.isSpoke && leaf.isSpoke) || areOfOne(source, from, leaf);
  if (from.remoteCluster !== "") return from.remoteCluster === leaf.remoteCluster;
  // Two accounts of one hub: a message would be passed between them here, and come back through an import there.
  return from.isSpoke && leaf.isSpoke && from.remoteId === leaf.remoteId;
}

/**
 * Two links from the same account below: it has had the message, and would send it round through its other link. Names prove
 * nothing, as many sites call their cluster `nats`: the very server behind `other` must have a link where the message came in.
 */
function areOfOne({ account }: Link, one: LeafState, other: LeafState): boolean {
  if (one.isSpoke || one.remoteAccount === "" || one.remoteAccount !== other.remoteAccount)
    return false;
  if (one.remoteId !== "" && one.remoteId === other.remoteId) return true;
  if (one.remoteCluster === "" || one.remoteCluster !== other.remoteCluster) return false;
  return account.leafPeers.get(other.peerKey) !== undefined;
}

/**
 * The rule of one hop, for messages that come from a member of the cluster or would go to one: members hear of each
 * other's clients and leaf nodes themselves, and each has its own link to a hub above the cluster. An answer that was
 * awaited here goes on to whoever asked.
 */
function staysHere(source: Link | null, m: Message, to: Link): boolean {
  const { leaf } = to;
  if (source === null) return m.isOfHub && m.imported !== IMPORTED_NOT && leaf?.isSpoke === true;
  if (leaf === null) {
    if (source.route !== null) return !m.isOfService;
    // The hub has sent a request to each member, whose accounts import the same services.
    const isForAll = m.imported === IMPORTED_NOT || m.imported === IMPORTED_AS_REQUEST;
    return source.leaf?.isSpoke === true && isForAll;
  }
  if (source.route === null) return false;
  // Links of the importing account have not had it, whichever cluster they lead to.
  const origin = m.imported === IMPORTED_NOT ? source.route.origin : "";
  return leaf.isSpoke || (origin !== "" && origin === leaf.remoteCluster);
}
