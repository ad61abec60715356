/** Who a message comes from, when no open link stands for its sender. */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Account } from "../account/account.ts";
import { isOpen, Link } from "./link.ts";
import type { SubjectFilter } from "./permissions.ts";

/** A user's login, which may outlive its link. An open `Link` has the same members. */
export interface UserIdentity extends Readonly<
  Pick<
    Link,
    | "account"
    | "user"
    | "permissions"
    | "publishFilter"
    | "kind"
    | "connectionType"
    | "id"
    | "host"
    | "name"
    | "peer"
    | "opened"
    | "rtt"
  >
> {
  readonly leaf: { readonly remoteName: string } | null;
}

/** A feature that acts for an account as a whole, as a stream does. */
export interface FeatureIdentity {
  readonly account: Account;
  readonly feature: string;
  readonly publishFilter: null;
  /** The server answers on a reply subject that the requester may not publish to. No stream stores that. */
  readonly isUnstored?: true;
}

export type Identity = UserIdentity | FeatureIdentity;

/** Copies a link's login and current permissions, without retaining the link. */
export function identityOf(link: Link): UserIdentity {
  const { account, user, permissions, publishFilter, kind, connectionType, id, host, name, peer } =
    link;
  const leaf = link.leaf && { remoteName: link.leaf.remoteName };
  const connection = { kind, connectionType, id, host, opened: link.opened, rtt: link.rtt };
  return { account, user, permissions, publishFilter, name, peer, leaf, ...connection };
}

/** Whether the sender's own rules allow a literal subject. Allowed responses do not count. */
export function hasPermission(
  sender: Identity,
  action: "publish" | "subscribe",
  subject: Latin1,
): boolean {
  if (action === "publish") return publishFilterOf(sender)?.allows(subject) !== false;
  if ("feature" in sender) return true;
  if (sender instanceof Link) {
    if (sender.leaf !== null) return sender.leaf.sendFilter?.allows(subject) !== false;
    // A closed link no longer has its rules for subscriptions.
    if (!isOpen(sender)) return false;
  }
  return sender.permissions?.subscribe.allows(subject) !== false;
}

/** HOT PATH. Null if the sender may publish to any subject. */
export const publishFilterOf = (sender: Identity): SubjectFilter | null =>
  sender instanceof Link && sender.leaf !== null ? sender.leaf.receiveFilter : sender.publishFilter;

/** The identity of an answer that no stream stores. */
export const unstored = (account: Account, feature: string): FeatureIdentity => ({
  account,
  feature,
  publishFilter: null,
  isUnstored: true,
});
