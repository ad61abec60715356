/** What a remote's login says about its device: the name, and when the JWT expires. */
import { decoratedJwt, publicKeyOfSeed, unverifiedClaims } from "../../auth/index.ts";
import type { LeafRemoteOptions, Options, ServerUrl } from "../../config/index.ts";
import type { Credentials } from "../../core/index.ts";
import type { LeafPlatform } from "../../runtime/platform.ts";
import { credentialsInUrl } from "../../runtime/remotes/credentials.ts";
import { joinHostPort } from "../../transports/address-format.ts";

const text = (claim: unknown): string => (typeof claim === "string" ? claim : "");

export interface DeviceLogin {
  /** "" if the login has no name. */
  readonly name: string;
  /** In seconds since 1970, or 0. */
  readonly expires: number;
}

/** A URL without its login, and without its path, which may contain a token. */
export const hubUrl = ({ scheme, host, port }: ServerUrl): string =>
  `${scheme}://${joinHostPort(host, port)}`;

/** A user without a password is a token, and no name. */
export function loginOf({
  jwt = "",
  user = "",
  pass,
  nkey = "",
}: Partial<Credentials>): DeviceLogin {
  const { name, sub, exp } = unverifiedClaims(jwt) ?? {};
  return {
    name: text(name) || (pass === undefined ? "" : user) || nkey || text(sub),
    expires: Math.floor(Number(exp)) || 0,
  };
}

/** The login by the options alone. Null if only a connection attempt can tell it. */
export function configuredLogin(
  remote: LeafRemoteOptions,
  { files, crypto }: Pick<LeafPlatform, "files" | "crypto">,
): DeviceLogin | null {
  const [url] = remote.urls;
  if (url === undefined || remote.secrets?.credentials !== undefined) return null;
  const given = { ...credentialsInUrl(remote, url) };
  if (remote.nkey !== null) given.nkey = publicKeyOfSeed(crypto, remote.nkey) ?? "";
  if (remote.credentials === null) return loginOf(given);
  try {
    const login = loginOf({
      ...given,
      jwt: decoratedJwt(files.readCredentials(remote.credentials)),
    });
    return login.name === "" ? null : login;
  } catch {
    // The remote logs this error, and reads the file again at each attempt.
    return null;
  }
}

/** `fleet.name`, else the login's name, else `server_name`. "" if none is set, and null while the login is unknown. */
export const deviceName = (
  { fleet }: LeafRemoteOptions,
  login: DeviceLogin | null,
  { serverName }: Pick<Options, "serverName">,
): string | null => fleet?.name ?? (login && (login.name || (serverName ?? "")));
