/**
 * Applies an account's new claims to its open links: closes some, and updates the limits or
 * permissions of others. The checks run in the same order as in nats-server.
 */
import {
  evictionBy,
  grantOf,
  withDefaults,
  withCalloutDenied,
  type AccountClaimsView,
  type Eviction,
  type OperatorAccounts,
} from "../../auth/index.ts";
import {
  isBeyond,
  isOpen,
  type Account,
  WIRE_ERRORS,
  type Engine,
  type Link,
  type IdMap,
} from "../../core/index.ts";

/** Updates the account's current links, one link per step. */
export function* updateLinks(
  engine: Engine,
  accounts: OperatorAccounts,
  before: AccountClaimsView,
  after: AccountClaimsView,
): Generator<void> {
  const account = engine.account(after.name);
  const links = [...account.clients, ...account.leaves];
  yield* closeExcess(engine, account);
  const updateLink = linkUpdater(engine, accounts, before, after);
  for (const link of links) {
    if (isOpen(link) && link.account === account) updateLink(link);
    yield;
  }
}

/**
 * Closes the newest links above `maxConnections`, counting clients and leaf nodes together. As in
 * nats-server, leaf nodes that exceed only the leaf node limit stay connected.
 */
export function* closeExcess(
  engine: Engine,
  { clients, leaves, limits }: Account,
): Generator<void> {
  yield* closeYoungest(engine, [clients, leaves], limits.maxConnections);
}

export function* closeYoungest(
  engine: Engine,
  links: readonly IdMap<Link>[],
  max: number,
): Generator<void> {
  const count = links.reduce((sum, { size }) => sum + size, 0);
  if (!isBeyond(max, count)) return;
  const all = links.flatMap((some) => [...some]);
  const byAge = all.toSorted((a, b) => a.opened - b.opened || a.id - b.id);
  for (const link of byAge.slice(Math.max(0, max))) {
    yield;
    if (!isOpen(link)) continue;
    engine.refuse(link, "maxAccountConnections");
  }
}

function linkUpdater(
  engine: Engine,
  accounts: OperatorAccounts,
  before: AccountClaimsView,
  after: AccountClaimsView,
): (link: Link) => void {
  const signers = accounts.loaded(after.name)?.signers ?? new Map<string, null>();
  const limits = JSON.stringify(before.limits) !== JSON.stringify(after.limits);
  const defaults = after.defaultPermissions;
  const permissions = JSON.stringify(before.defaultPermissions) !== JSON.stringify(defaults);
  return (link) => {
    const { user } = link;
    const grant = user === null ? null : grantOf(user);
    const eviction = grant && evictionBy(grant, before.claims, after.claims, signers);
    if (eviction !== null) {
      evict(engine, link, eviction);
      return;
    }
    if (limits) engine.refreshLimits(link);
    if (permissions && user !== null && grant?.defaulted === true) {
      engine.updateUser(link, withDefaults(user, defaults));
    }
    keepFromCallout(engine, link, after.claims.authorization.authUsers);
  };
}

/**
 * Keeps a user from reading auth callout requests, which contain passwords, if it connected before
 * the callout was enabled or is no longer the callout service.
 */
function keepFromCallout(engine: Engine, link: Link, authUsers: readonly string[]): void {
  const { user } = link;
  const grant = user === null ? null : grantOf(user);
  if (user === null || grant === null || authUsers.length === 0 || !isOpen(link)) return;
  const isService = user.source !== "callout" && authUsers.includes(grant.publicKey);
  if (isService !== (grant.withheld === "user")) return;
  // A new service must reconnect to get access. A leaf link's permissions cannot be updated.
  if (isService || link.leaf !== null) engine.close(link, "Client Closed");
  else engine.updateUser(link, withCalloutDenied(user, "user"));
}

function evict(engine: Engine, link: Link, eviction: Eviction): void {
  // Some clients never reconnect after an error, so a user that may still be valid gets none.
  if (eviction === "signer") return engine.close(link, "Authentication Failure");
  engine.log("debug", link, WIRE_ERRORS[eviction].text);
  engine.refuse(link, eviction);
}

/** Closes all links of an expired or deleted account. */
export function* expireLinks(engine: Engine, account: Account): Generator<void> {
  for (const link of [...account.clients, ...account.leaves]) {
    if (isOpen(link) && link.account === account) {
      engine.refuse(link, "accountExpired");
    }
    yield;
  }
}
