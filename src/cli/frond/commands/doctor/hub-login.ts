/** Logs in to a remote's hub under another server name, and reports what the hub answered. */
import {
  type LeafRemoteOptions,
  type LoadedOptions,
  loadConfig,
  type ServerUrl,
} from "../../../../config/index.ts";
import type { Inspection, Login } from "../../../../server/fleet/trial-login.ts";
import { nodeHost } from "../../../../server/node/host.ts";
import { joinHostPort } from "../../../../transports/address-format.ts";

/** Tries each enabled remote of a file. Throws a `ConfigError` if the file does not load. */
export function tryLogins(file: string): Promise<Login[]> {
  const loaded = loadConfig(nodeHost(), file);
  const remotes = loaded.options.leafnodes.remotes.filter(isDialled);
  return Promise.all(remotes.map((remote) => tryLogin(loaded, remote)));
}

export const isDialled = ({ disabled, urls }: LeafRemoteOptions): boolean =>
  !disabled && urls.length > 0;

/** The refusals at a remote's URLs, apart from the address that has accepted the login. */
export async function otherRefusals(
  loaded: LoadedOptions,
  remote: LeafRemoteOptions,
  accepted: Login,
): Promise<Login[]> {
  const logins: Login[] = [];
  // One at a time, because the account may have only one spare connection.
  for (const url of remote.urls)
    if (joinHostPort(url.host, url.port) !== accepted.address)
      logins.push(await tryLogin(loaded, remote, undefined, url));
  return logins.filter(({ outcome }) => outcome === "refused");
}

export async function tryLogin(
  loaded: LoadedOptions,
  remoteOptions: LeafRemoteOptions,
  inspection?: Inspection,
  only?: ServerUrl,
): Promise<Login> {
  const { TrialLogin } = await import("../../../../server/fleet/trial-login.ts");
  return new TrialLogin(loaded).run(remoteOptions, inspection, only);
}
