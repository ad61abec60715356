/**
 * Cached results, requests that wait and work under way may keep a closed link for long. They count it as a link of fixed
 * size, so it must keep nothing whose size its peer chose.
 */
import { detached } from "../bytes/ascii.ts";
import type { Permissions } from "../contract/contract.ts";
import type { Link } from "../model/link/link.ts";
import { SubjectFilter } from "../model/link/permissions.ts";

const ALL_DENIED = { allow: null, deny: [">"] };
const NO_RIGHTS: Permissions = { publish: ALL_DENIED, subscribe: ALL_DENIED, responses: null };
const NOTHING_PASSES = new SubjectFilter({ allow: null, deny: [] }, true);
/** A usual name stays whole. */
const MAX_NAME = 128;

/** Of a closed link; again when its subscriptions have been taken back, which are counted under its names. */
export function releaseMemory(link: Link): void {
  const { leaf, route, server } = link;
  link.login.cookies = link.login.credentials = link.tls = link.user = link.peer = null;
  link.label = shortened(link.label);
  if (route !== null) route.pendingConnect = null;
  if (leaf !== null) leaf.pendingInfo = null;
  forgetRules(link);
  if (server === null || link.shutdown.cleanupJobs > 0) return;
  server.remoteName = shortened(server.remoteName);
  if (leaf === null) return;
  for (const name of ["remoteId", "remoteCluster", "remoteDomain", "remoteAccount"] as const)
    leaf[name] = shortened(leaf[name]);
  leaf.peerKey = "";
}

/** Of a link that is in no account, where they would count: nothing passes. */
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
