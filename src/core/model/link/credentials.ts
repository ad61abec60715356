/** Extracts the credentials from a CONNECT, in the form that the authenticator takes. */
import type { Credentials } from "../../contract/contract.ts";
import type { Fields } from "../../protocol/connect.ts";

/** Credentials from the WebSocket upgrade request, used for fields that CONNECT leaves empty. */
export type Cookies = Partial<Pick<Credentials, "user" | "pass" | "authToken" | "jwt">>;

/** The user name for logs; "" if it is the token, which a leaf node sends in both fields. */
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
