/** Tries a device's logins before they are installed, and compares them with those that it has. */
import { defaultOptions } from "../../../config/index.ts";
import { messageOf, printable } from "../../../core/index.ts";
import type { Login } from "../../../server/fleet/trial-login.ts";
import { platformReadingWith } from "../../../platform/platform.ts";
import { joinHostPort } from "../../../transports/address-format.ts";
import type { MachineConfig } from "./machine-config.ts";
import type { InstallPlan } from "./plan.ts";

/** Resolves with the outcome of each enabled remote. */
export type LoginTrial = (config: MachineConfig) => Promise<readonly Login[]>;

export const tryLogins: LoginTrial = async ({ loaded, read }) => {
  if (loaded === null) return [];
  const { TrialLogin } = await import("../../../server/fleet/trial-login.ts");
  const { leafnodes, accounts, serverName } = loaded.options;
  // Any other option could make root open a path that the server's user has chosen.
  const options = { ...defaultOptions().options, leafnodes, accounts, serverName };
  const trials = leafnodes.remotes.map(async (remote): Promise<Login[]> => {
    const [url] = remote.urls;
    if (remote.disabled || url === undefined) return [];
    try {
      return [
        await new TrialLogin({ ...loaded, options }, { platform: platformReadingWith(read) }).run(
          remote,
        ),
      ];
    } catch (error) {
      return [
        {
          outcome: "refused",
          address: joinHostPort(url.host, url.port),
          reason: printable(messageOf(error)),
        },
      ];
    }
  });
  return (await Promise.all(trials)).flat();
};

const isAccepted = ({ outcome }: Login): boolean => outcome === "accepted";

/** Returns the new logins, and a refusal if the device would lose a link that works now. */
export async function compareLogins(
  { before, after }: Pick<InstallPlan, "before" | "after">,
  trial: LoginTrial,
): Promise<{ logins: readonly Login[]; refusals: string[] }> {
  // Together, so that a silent hub costs one timeout.
  const [old, first] = await Promise.all([trial(before), trial(after)]);
  const isWorse = (logins: readonly Login[]): boolean =>
    logins.filter(isAccepted).length < Math.min(old.filter(isAccepted).length, logins.length || 1);
  // The old login may have taken the account's last connection, or the line may just have come up.
  const logins = isWorse(first) ? await trial(after) : first;
  if (!isWorse(logins)) return { logins, refusals: [] };
  const failed = logins.find((login) => !isAccepted(login));
  const why = failed
    ? `cannot log in at ${failed.address}: ${failed.reason}`
    : "would have no link";
  return {
    logins,
    refusals: [printable(`The installed login works, but with this archive the device ${why}`)],
  };
}
