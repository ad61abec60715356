/**
 * What new claims of an account mean for its live links: some must go, others get other limits or permissions.
 * The order of the questions is nats-server's.
 */
import {
  evictionBy,
  grantOf,
  withDefaults,
  withCalloutDenied,
  type AccountClaimsView,
  type OperatorAccounts,
} from "../../auth/index.ts";
import {
  isBeyond,
  isOpen,
  type Account,
  type WireErrorName,
  WIRE_ERRORS,
  type Engine,
  type Link,
  type IdMap,
} from "../../core/index.ts";

/** Walks over the links that an account has now; each step is one link's. */
export function* updateLinks(
  engine: Engine,
  accounts: OperatorAccounts,
  before: AccountClaimsView,
  after: AccountClaimsView,
): Generator<void> {
  const account = engine.account(after.name);
  const links = [...account.clients, ...account.leaves];
  yield* closeExcess(engine, account);
  const judge = judgement(engine, accounts, before, after);
  for (const link of links) {
    if (isOpen(link) && link.account === account) judge(link);
    yield;
  }
}

/**
 * Clients and leaf nodes count together, and the youngest go first. Leaf nodes above a limit of their own stay, as in
 * nats-server.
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
  most: number,
): Generator<void> {
  const count = links.reduce((sum, { size }) => sum + size, 0);
  if (!isBeyond(most, count)) return;
  const all = links.flatMap((some) => [...some]);
  const byAge = all.toSorted((a, b) => a.opened - b.opened || a.id - b.id);
  for (const link of byAge.slice(Math.max(0, most))) {
    yield;
    if (!isOpen(link)) continue;
    engine.refuse(link, "maxAccountConnections");
  }
}

function judgement(
  engine: Engine,
  accounts: OperatorAccounts,
  before: AccountClaimsView,
  after: AccountClaimsView,
): (link: Link) => void {
  const signers = accounts.signers(after.claims);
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

/** Whoever was there before an auth callout began, or is its service no more, must not read the passwords in its questions. */
function keepFromCallout(engine: Engine, link: Link, authUsers: readonly string[]): void {
  const { user } = link;
  const grant = user === null ? null : grantOf(user);
  if (user === null || grant === null || authUsers.length === 0 || !isOpen(link)) return;
  const isService = !grant.byCallout && authUsers.includes(grant.publicKey);
  if (isService !== (grant.withheld === "user")) return;
  // A service gets its rights back by a new login, and a leaf link keeps those that it came with.
  if (isService) engine.close(link, "Client Closed");
  else if (link.leaf === null) engine.updateUser(link, withCalloutDenied(user, "user"));
  else evict(engine, link, "authorization");
}

function evict(engine: Engine, link: Link, error: WireErrorName): void {
  engine.log("debug", link, WIRE_ERRORS[error].text);
  engine.refuse(link, error);
}

/** The account has come to its end: so have its links. */
export function* expireLinks(engine: Engine, account: Account): Generator<void> {
  for (const link of [...account.clients, ...account.leaves]) {
    if (isOpen(link) && link.account === account) {
      engine.refuse(link, "accountExpired");
    }
    yield;
  }
}
