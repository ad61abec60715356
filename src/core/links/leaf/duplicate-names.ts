/**
 * Reports two leaf nodes with the same `server_name`. A hub takes the second for a reconnect of the
 * first and closes the older link, so the two replace each other indefinitely.
 */
import type { Link } from "../../model/link/link.ts";
import type { LinksHost } from "../host.ts";

const MAX_REPLACED_IDS = 8;
const ADVICE = "Give each server its own server_name";

/**
 * Called on a hub when the link `by` replaces `old`. A restarted server also has a new ID, but its
 * previous ID never returns. An ID that was replaced and comes back is thus a second server.
 */
export function detectDuplicateName(engine: LinksHost, old: Link, by: Link): void {
  const [before, leaf] = [old.leaf, by.leaf];
  if (before === null || leaf === null || before.remoteId === leaf.remoteId) return;
  leaf.replacedIds = [...before.replacedIds, before.remoteId].slice(-MAX_REPLACED_IDS);
  if (!before.replacedIds.includes(leaf.remoteId)) return;
  leaf.namesake = { id: before.remoteId, host: old.host };
  const servers = `${leaf.remoteId} at ${by.host} and ${before.remoteId} at ${old.host}`;
  const text = `Two leaf nodes are named "${leaf.remoteName}" and keep replacing each other`;
  engine.log("error", by, `${text}: ${servers}. ${ADVICE}`);
}

/** Called on a leaf node whose hub replaced a link that was still in use. */
export function reportReplaced(engine: LinksHost, link: Link): void {
  const text = `The hub replaced this link with another server named "${engine.options.serverName}"`;
  engine.log("error", link, `${text}. ${ADVICE}`);
}
