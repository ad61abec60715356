/** Adds to a spool's owner what tells it apart from those of other servers and other logins. */
import { loginChecksum } from "../../spool/index.ts";
import type { WantedSpool } from "./wanted.ts";

/** A token, an nkey, a client certificate or a URL's path can each select an account at the hub. */
export function withIdentity(wanted: WantedSpool, config: string): WantedSpool {
  const { owner, remote } = wanted;
  const { urls = [], nkey = null, tls = null } = remote?.options ?? {};
  const ofUrls = urls.flatMap(({ user, password, path }) => [
    password === null ? user : null,
    path === "/" ? null : path,
  ]);
  const parts = new Set([...ofUrls, nkey, tls?.certFile].flatMap((part) => part || []).sort());
  const login =
    parts.size === 0 ? owner.login : `${owner.login}#${loginChecksum([...parts].join())}`;
  return { ...wanted, owner: { ...owner, config, login } };
}
