/** The login that a program gives a leaf remote: fixed secrets, or functions that return them. */
import type { ServerUrl } from "./options.ts";
import type { SecretFunction, SecretFunctions, SecretName } from "./secret-function.ts";

export type RemoteLogin = { readonly user?: string | null } & {
  readonly [Name in SecretName]?: string | SecretFunction | null;
};

/** The option that does not fit the others, and why. */
export function loginFault({
  token = null,
  user = null,
  password = null,
}: RemoteLogin): [option: string, text: string] | null {
  if (user === null && password === null) return null;
  if (token !== null) return ["token", "a remote cannot have both a token and a user"];
  if (user !== null && password !== null) return null;
  return [user === null ? "user" : "password", "user and password are needed together"];
}

export const secretFunctions = (login: object): SecretFunctions =>
  Object.fromEntries(Object.entries(login).filter(([, value]) => typeof value === "function"));

/** A URL with the fixed user, password or token of `login`, or with none. */
export function withLogin(url: ServerUrl, login: RemoteLogin): ServerUrl {
  const user = login.user ?? (typeof login.token === "string" ? login.token : null);
  // A user without a password would count as a token.
  const password = typeof login.password === "function" ? "" : (login.password ?? null);
  const parts = [user, password].filter((part) => part !== null).map(encodeURIComponent);
  const userinfo = parts.length === 0 ? "" : `${parts.join(":")}@`;
  const host = url.host.includes(":") ? `[${url.host}]` : url.host;
  return {
    ...url,
    user,
    password,
    text: `${url.scheme}://${userinfo}${host}:${url.port}${url.path}`,
  };
}
