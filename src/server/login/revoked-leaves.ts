/**
 * Leaf nodes whose user a reload took away, or gave another password or account. Clients are asked again who they are; the
 * logins of leaf nodes are not kept, so what the configuration says of their users is compared.
 */
import { grantOf } from "../../auth/index.ts";
import type { Options } from "../../config/index.ts";
import type { Engine } from "../../core/index.ts";

const GLOBAL = "$G";

/** What lets a user in, and where to. */
interface Login {
  readonly account: string;
  readonly secret: string;
}

export function endRevokedLeaves(engine: Engine, before: Options, after: Options): void {
  // A leaf listener's own users are the same after every reload.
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
  // Nobody is asked any more.
  if (logins.size === 0) return known.account === GLOBAL;
  const login = logins.get(identity);
  return login?.account === known.account && login.secret === known.secret;
}

/** By the identity that a user has once it is in. */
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
