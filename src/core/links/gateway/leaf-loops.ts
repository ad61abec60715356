/**
 * Finds leaf links that are a second path between two clusters of a super-cluster. Messages would
 * arrive twice over such a link, or circle for ever, so it is closed.
 */
import { type Latin1, quoteText } from "../../bytes/ascii.ts";
import type { Account } from "../../model/account/account.ts";
import type { Link } from "../../model/link/link.ts";
import { fail, send } from "../../runtime/output/send.ts";
import { accountHash } from "../../subject/account-hash.ts";
import { GATEWAY_REPLIES, shortHash } from "../../subject/gateway-reply.ts";
import type { LinksHost } from "../host.ts";
import { loopText } from "../leaf/errors.ts";

const LOOP_DELAY = 30_000;
/** `$LDS.GW.<server>.<hub cluster>` says which cluster a member of a leaf cluster is linked to. */
const MARKER = "$LDS.GW.";
const ONE_REGION =
  "This link is closed, because links to two regions would duplicate messages. Give all servers of this site the URLs of the same hub cluster";

/** The account's loop detection subject went up a leaf link and came back from `cluster`. */
export function endLoopThroughHub(engine: LinksHost, account: Account, cluster: string): void {
  const uplinks = [...account.leaves].filter(({ leaf }) => leaf?.isSpoke === true);
  const direct = uplinks.filter(({ leaf }) => leaf?.remoteCluster === cluster);
  // Among several links to other clusters, the one that closes the loop is not known.
  const links = direct.length > 0 || uplinks.length > 1 ? direct : uplinks;
  for (const link of links) endLoop(engine, link, joinedAlready(cluster));
}

/** Closes a leaf link from a server that has a gateway connection here for the same account. */
export function endLoopWithPeer(engine: LinksHost, link: Link): void {
  const { leaf, account } = link;
  if (leaf === null || leaf.remoteAccount !== account.name || leaf.remoteId === "") return;
  const { inbound, outbound } = engine.cluster.gateways;
  const peer = [...inbound, ...outbound.values()].find(
    ({ gateway }) => gateway?.remoteId === leaf.remoteId,
  );
  if (peer !== undefined) endLoop(engine, link, joinedAlready(peer.gateway?.cluster ?? ""));
}

/**
 * Checks a hub's plain interest for two members of this cluster that are linked to different
 * clusters of one super-cluster. Returns true if the subject is another member's marker.
 */
export function checkHubInterest(engine: LinksHost, link: Link, subject: Latin1): boolean {
  const { leaf, account } = link;
  if (leaf?.isSpoke !== true || engine.options.route === null) return false;
  if (subject !== GATEWAY_REPLIES && !subject.startsWith(MARKER)) return false;
  const hub = shortHash(leaf.remoteCluster);
  const markerOf = (serverId: string): string =>
    `${MARKER}${accountHash(`${serverId} ${account.name}`)}.`;
  if (subject === GATEWAY_REPLIES) {
    // Only a hub with gateways subscribes to their prefix.
    send(engine, link, `LS+ ${markerOf(engine.options.serverId)}${hub}\r\n`);
    return false;
  }
  const member = [...engine.cluster.members].find(({ id }) => subject.startsWith(markerOf(id)));
  if (member === undefined) return false;
  // Both members see the other's marker, and the order of the hashes picks the one that yields.
  if (subject.slice(-hub.length) < hub) {
    const other = `member ${quoteText(member.name)} is linked to another cluster of the super-cluster`;
    endLoop(engine, link, `${other} of ${quoteText(leaf.remoteCluster)}. ${ONE_REGION}`);
  }
  return true;
}

function joinedAlready(cluster: string): string {
  return `a gateway already joins this cluster and ${quoteText(cluster)}`;
}

function endLoop(engine: LinksHost, link: Link, why: string): void {
  const text = loopText(link.account.label);
  engine.log("error", link, `${text}: ${why}`);
  if (link.leaf !== null) link.leaf.lastError = `${text}: ${why}`;
  if (link.leaf?.solicited === true) link.leaf.connectDelay = LOOP_DELAY;
  fail(engine, link, text, "Protocol Violation");
}
