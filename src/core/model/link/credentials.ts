/** The members of CONNECT that say who the peer is, as the authenticator takes them. */
import type { Credentials } from "../../contract/contract.ts";
import type { Fields } from "../../protocol/connect.ts";

/** What the request that carried the link here proved, for members that CONNECT leaves empty. */
export type Cookies = Partial<Pick<Credentials, "user" | "pass" | "authToken" | "jwt">>;

/** The user's name for logs; "" where it is a token: a leaf node sends one as both. */
export function shownUser({ user, authToken }: Credentials): string {
  return user === authToken ? "" : user;
}

export function credentialsOf(
  fields: Fields | null,
  cookies: Cookies | null = null,
  before: Credentials | null = null,
): Credentials {
  const text = (key: string, old = ""): string =>
    fields?.has(key) === true ? fields.string(key) : old;
  return {
    user: text("user", before?.user) || (cookies?.user ?? ""),
    pass: text("pass", before?.pass) || (cookies?.pass ?? ""),
    authToken: text("auth_token", before?.authToken) || (cookies?.authToken ?? ""),
    nkey: text("nkey", before?.nkey),
    jwt: text("jwt", before?.jwt) || (cookies?.jwt ?? ""),
    sig: text("sig", before?.sig),
    proxySig: text("proxy_sig", before?.proxySig),
  };
}
