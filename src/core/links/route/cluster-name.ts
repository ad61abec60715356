/** The cluster's name: members have the same one, and one that was made up gives way. */
import type { LinksHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";

/** Whether the peer's name for the cluster is ours, or becomes ours: then all others are left. */
export function agreeOnName(
  engine: LinksHost,
  link: Link,
  theirs: string,
  isDynamic: boolean,
  id: string = link.route?.remoteId ?? "",
): boolean {
  const { options } = engine;
  const own = options.clusterName;
  if (theirs === own) return true;
  if (options.route?.isNameDynamic !== true || (isDynamic && own >= theirs)) return false;
  options.clusterName = theirs;
  options.route.isNameDynamic = isDynamic;
  engine.log("notice", null, `Cluster name updated to ${theirs}`);
  for (const other of engine.links.values()) {
    const isRoute = other.route !== null && other !== link && other.route.remoteId !== id;
    if (isRoute || other.leaf?.solicited === true) engine.close(other, "Cluster Name Conflict");
  }
  engine.observer.clusterRenamed?.(theirs, isDynamic);
  return true;
}
