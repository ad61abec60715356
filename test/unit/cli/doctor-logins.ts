/** Runs the doctor's logins in this process. */
import { isDialled, tryLogin } from "../../../src/cli/frond/commands/doctor/hub-login.ts";
import { loadConfig } from "../../../src/config/index.ts";
import type { Login } from "../../../src/server/fleet/trial-login.ts";
import { nodeHost } from "../../../src/platform/host.ts";

/** Tries each enabled remote of a file. Throws a `ConfigError` if the file does not load. */
export function tryLogins(file: string): Promise<Login[]> {
  const loaded = loadConfig(nodeHost(), file);
  const remotes = loaded.options.leafnodes.remotes.filter(isDialled);
  return Promise.all(remotes.map((remote) => tryLogin(loaded, remote)));
}
