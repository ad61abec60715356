/**
 * Strips a closed link of its variable-size data. Caches, pending requests and jobs may retain the
 * link for a long time, and they count it at a fixed size.
 */
import { detached } from "../bytes/ascii.ts";
import type { Permissions } from "../contract/contract.ts";
import type { Link } from "../model/link/link.ts";
import { SubjectFilter } from "../model/link/permissions.ts";

const ALL_DENIED = { allow: null, deny: [">"] };
const NO_RIGHTS: Permissions = { publish: ALL_DENIED, subscribe: ALL_DENIED, responses: null };
const NOTHING_PASSES = new SubjectFilter({ allow: null, deny: [] }, true);
/** Longer names are truncated. */
const MAX_NAME = 128;

/**
 * Called when the link closes, and again once its subscriptions are removed, since their interest
 * is counted under the link's names.
 */
export function releaseMemory(link: Link): void {
  const { leaf, route, server } = link;
  link.login.cookies = link.login.credentials = link.tls = link.user = link.peer = null;
  link.codec = link.deadlines.moreTime = null;
  if (link.paced !== null) link.paced.meter = null;
  link.label = shortened(link.label);
  if (route !== null) route.pendingConnect = null;
  if (leaf !== null) leaf.pendingInfo = null;
  forgetRules(link);
  if (server === null || link.shutdown.cleanupJobs > 0) return;
  server.remoteName = shortened(server.remoteName);
  if (leaf === null) return;
  for (const name of ["remoteId", "remoteCluster", "remoteDomain", "remoteAccount"] as const)
    leaf[name] = shortened(leaf[name]);
  leaf.peerKey = leaf.nameKey = "";
}

/** Replaces the permissions of a link that has left its account with shared ones that deny all. */
export function forgetRules(link: Link): void {
  const { leaf, user } = link;
  link.permissions = null;
  if (user !== null) link.user = { ...user, permissions: NO_RIGHTS };
  link.publishFilter &&= NOTHING_PASSES;
  if (leaf !== null) leaf.sendFilter = leaf.receiveFilter = NOTHING_PASSES;
}

function shortened(name: string): string {
  return name.length > MAX_NAME ? detached(name.slice(0, MAX_NAME)) : name;
}
