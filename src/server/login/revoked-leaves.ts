/**
 * Closes leaf links whose user a reload removed, or whose password or account it changed. Unlike
 * clients, leaf nodes cannot be authenticated again because their credentials are not kept, so the
 * old and new configurations are compared.
 *
 * New permissions apply only to new links. So a link is also closed if its permissions changed while
 * its spool keeps denied messages.
 */
import { algorithmOfNkey } from "../../core/bytes/ml-dsa-nkey.ts";
import { allowsKeys, type Crypto, grantOf } from "../../auth/index.ts";
import type { Options } from "../../config/index.ts";
import type { Engine } from "../../core/index.ts";
import { admissionTable } from "./auth-options.ts";

const GLOBAL = "$G";

/** A user's secret, account and permissions. */
interface Login {
  readonly account: string;
  readonly secret: string;
  readonly permissions?: object | null;
}

export function endRevokedLeaves(engine: Engine, before: Options, after: Options): void {
  // A reload cannot change the leaf listener's own users.
  if (admissionTable(after, false).of("LEAFNODE").checks === "leaf users") return;
  const was = loginsOf(before);
  const is = loginsOf(after);
  for (const link of engine.links.values()) {
    const { user, leaf } = link;
    if (user === null || leaf?.solicited !== false || grantOf(user) !== null) continue;
    const known = was.get(user.identity);
    if (known !== undefined && !isStillGood(known, is, user.identity))
      engine.refuse(link, "authorization");
    else if (leaf.relay?.keepsDenied === true && rulesOf(known) !== rulesOf(is.get(user.identity)))
      engine.close(link, "Client Closed");
  }
}

/** Closes the links whose key or signer `allowed_algorithms` now excludes. */
export function endDisallowedLogins(engine: Engine, crypto: Crypto): void {
  if (!crypto.allowedAlgorithms?.length) return;
  for (const link of engine.links.values()) {
    const { user } = link;
    if (user === null) continue;
    const grant = grantOf(user);
    // The key of a bearer or of a callout's user has signed nothing.
    const own = grant?.bearer === true ? undefined : /^(?:nkey|jwt):(.*)/.exec(user.identity)?.[1];
    const keys = [own, grant === null ? undefined : grant.issuer];
    if (keys.some((key) => key !== undefined && !allowsKeys(crypto, algorithmOfNkey(key))))
      engine.refuse(link, "authorization");
  }
}

const rulesOf = (login?: Login): string => JSON.stringify(login?.permissions ?? null);

function isStillGood(known: Login, logins: ReadonlyMap<string, Login>, identity: string): boolean {
  // Authentication is now off, which puts every connection in the global account.
  if (logins.size === 0) return known.account === GLOBAL;
  const login = logins.get(identity);
  return login?.account === known.account && login.secret === known.secret;
}

/** The configured logins, keyed by the identity of an authenticated user. */
function loginsOf({ authorization, accounts }: Options): Map<string, Login> {
  const logins = new Map<string, Login>();
  const { user = null, password = null, token = null } = authorization ?? {};
  if (user) logins.set(`user:${user}`, { account: GLOBAL, secret: password ?? "" });
  if (token) logins.set("token", { account: GLOBAL, secret: token });
  for (const block of [authorization, ...(accounts ?? [])]) {
    if (block === null) continue;
    const account = "name" in block ? block.name : GLOBAL;
    const add = (identity: string, secret: string, own: object | null): void =>
      void logins.set(identity, { account, secret, permissions: own ?? block.defaultPermissions });
    for (const one of block.users) add(`user:${one.user}`, one.password, one.permissions);
    for (const one of block.nkeys) add(`nkey:${one.nkey}`, "", one.permissions);
  }
  return logins;
}
