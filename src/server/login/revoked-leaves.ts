/**
 * Closes leaf links whose user a reload removed, or whose password or account it changed. Unlike
 * clients, leaf nodes cannot be authenticated again because their credentials are not kept, so the
 * old and new configurations are compared.
 */
import { grantOf } from "../../auth/index.ts";
import type { Options } from "../../config/index.ts";
import type { Engine } from "../../core/index.ts";

const GLOBAL = "$G";

/** A user's secret and account. */
interface Login {
  readonly account: string;
  readonly secret: string;
}

export function endRevokedLeaves(engine: Engine, before: Options, after: Options): void {
  // A reload cannot change the leaf listener's own users.
  const own = after.leafnodes.authorization;
  if (own !== null && (own.user !== "" || Boolean(own.nkey) || own.users.length > 0)) return;
  const was = loginsOf(before);
  const is = loginsOf(after);
  for (const link of engine.links.values()) {
    const { user, leaf } = link;
    if (user === null || leaf?.solicited !== false || grantOf(user) !== null) continue;
    const known = was.get(user.identity);
    if (known !== undefined && !isStillGood(known, is, user.identity))
      engine.refuse(link, "authorization");
  }
}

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
    for (const one of block.users)
      logins.set(`user:${one.user}`, { account, secret: one.password });
    for (const { nkey } of block.nkeys) logins.set(`nkey:${nkey}`, { account, secret: "" });
  }
  return logins;
}
