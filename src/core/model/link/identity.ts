/** Who a message comes from, when no open link stands for its sender. */
import type { Account } from "../account/account.ts";
import type { Link } from "./link.ts";

/** A user's login, which may outlive its link. An open `Link` has the same members. */
export interface UserIdentity extends Readonly<
  Pick<
    Link,
    | "account"
    | "user"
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

/** Copies a link's login and current publish permissions, without retaining the link. */
export function identityOf(link: Link): UserIdentity {
  const { account, user, publishFilter, kind, connectionType, id, host, name, peer } = link;
  const leaf = link.leaf && { remoteName: link.leaf.remoteName };
  const connection = { kind, connectionType, id, host, opened: link.opened, rtt: link.rtt };
  return { account, user, publishFilter, name, peer, leaf, ...connection };
}
