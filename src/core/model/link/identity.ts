/** Who a message comes from, when no open link stands for its sender. */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Account } from "../account/account.ts";
import { isOpen, Link } from "./link.ts";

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
  if ("feature" in sender) return true;
  if (sender instanceof Link) {
    const { leaf } = sender;
    if (leaf !== null)
      return (
        (action === "publish" ? leaf.receiveFilter : leaf.sendFilter)?.allows(subject) !== false
      );
    // A closed link no longer has its rules for subscriptions.
    if (!isOpen(sender) && action === "subscribe") return false;
  }
  const filter = action === "publish" ? sender.publishFilter : sender.permissions?.subscribe;
  return filter?.allows(subject) !== false;
}
