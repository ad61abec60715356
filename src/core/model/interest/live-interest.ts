/** Tells from a leaf link's interest whether the hub may send it messages that nobody would repeat. */
import type { Link } from "../link/link.ts";

/** The subjects of the link's own relay and intake are not among its interest. */
export function receivesLiveMessages(link: Link): boolean {
  const { interest } = link.account;
  for (const entry of interest.entries()) {
    if (entry.isLds || interest.wanted(link, entry) === 0) continue;
    if (link.leaf?.remote?.isLive?.(entry.subject) !== false) return true;
  }
  return false;
}
