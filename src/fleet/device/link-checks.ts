/** What a link to the hub shows about a device's permissions and its consumer, without a request. */
import { type LeafState, type Link, utf8ToLatin1 } from "../../core/index.ts";
import { ackPrefix, deliverSubject, statusSubject } from "../contract/names.ts";

/** What a device cannot do without, and what the permissions of this link deny. */
export function missingPermissions(
  { sendFilter, receiveFilter }: Pick<LeafState, "sendFilter" | "receiveFilter">,
  name: string,
): string[] {
  const needs = [
    ["subscribe to", receiveFilter, deliverSubject(name)],
    ["publish to", sendFilter, `${ackPrefix(name)}>`],
    ["publish to", sendFilter, statusSubject(name)],
  ] as const;
  return needs
    .filter(
      ([, filter, subject]) =>
        filter?.allows(utf8ToLatin1(subject.replace(/>$/, "1.1.1.1.0"))) === false,
    )
    .map(([action, , subject]) => `${action} ${subject}`);
}

/** Whether the hub has announced a subscription for this subject. */
export function hasInterest(link: Link, subject: string): boolean {
  return link.account.sublist.match(utf8ToLatin1(subject), []).some((sub) => sub.link === link);
}

/** A consumer subscribes to its acknowledgements, and the hub announces that. */
export const hasConsumer = (link: Link, name: string, stream?: string): boolean =>
  link.subs?.has(utf8ToLatin1(`${ackPrefix(name, stream)}*.*.*.*.*`)) === true;

/** A single server may announce its own name as its cluster's. */
export const isCluster = ({ leaf }: Link): boolean =>
  leaf !== null && leaf.remoteCluster !== "" && leaf.remoteCluster !== leaf.remoteName;
