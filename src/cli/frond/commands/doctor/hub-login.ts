/** Logs in to a remote's hub under another server name, and reports what the hub answered. */
import { dirname, resolve } from "node:path";
import { hasConfigKeys } from "../../../../config/fleet-options.ts";
import type { LeafRemoteOptions, LoadedOptions, ServerUrl } from "../../../../config/index.ts";
import { messageOf, printable } from "../../../../core/index.ts";
import { GuardedFolder } from "../../../../platform/files/guarded-folder.ts";
import type { Inspection, Login } from "../../../../server/fleet/trial-login.ts";
import { joinHostPort } from "../../../../transports/address-format.ts";
import { sourcesOf } from "./file-access.ts";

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
  const folder = managedFolder(loaded);
  if (folder === null) return new TrialLogin(loaded).run(remoteOptions, inspection, only);
  const { platformReadingWith } = await import("../../../../platform/platform.ts");
  try {
    // A login can also take its password from an include.
    for (const { file } of sourcesOf(loaded.origin.file ?? "").slice(1)) folder.read(file);
    const platform = platformReadingWith((path) => folder.read(resolve(path)));
    return await new TrialLogin(loaded, { platform }).run(remoteOptions, inspection, only);
  } catch (error) {
    const { host = "", port = 0 } = only ?? remoteOptions.urls[0] ?? {};
    return {
      outcome: "refused",
      address: joinHostPort(host, port),
      reason: printable(messageOf(error)),
    };
  }
}

/** The server's user can rewrite an included file or one with `config_keys`, so root must send nothing that this user cannot read. */
function managedFolder({ options, origin }: LoadedOptions): GuardedFolder | null {
  const file = origin.places.of("leafnodes", "remotes")?.file;
  const isManaged =
    options.leafnodes.remotes.some(({ fleet }) => hasConfigKeys(fleet)) || file !== origin.file;
  return process.geteuid?.() === 0 && file && isManaged ? new GuardedFolder(dirname(file)) : null;
}
