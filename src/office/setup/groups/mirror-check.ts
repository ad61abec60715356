/** Refuses a device's configuration whose mirror would stay empty, because the login cannot serve it. */
import { messageOf, printable } from "../../../core/index.ts";
import { unservedMirrors } from "../../../server/fleet/mirror-rights.ts";
import type { DeviceConfig } from "../device-config.ts";
import { SetupError } from "../errors.ts";
import type { FleetFolder } from "../folder.ts";
import type { FleetAccount, Office } from "../office.ts";

type DeviceRole = Pick<FleetAccount, "deviceMay">;

/** `push` needs no key store. Without one, the device still reports a mirror that fails. */
export function roleIfKnown(
  { accountOf, warn }: Pick<Office, "accountOf" | "warn">,
  folder: FleetFolder,
): DeviceRole {
  try {
    return accountOf(folder);
  } catch (error) {
    warn(printable(`cannot check the permissions for mirrors and sources: ${messageOf(error)}`));
    return { deviceMay: () => true };
  }
}

/** The account is read only if a device has a mirror or source. */
export function checkMirrors(
  { record }: FleetFolder,
  config: DeviceConfig,
  devices: readonly string[],
  accountOf: () => DeviceRole,
): void {
  let account: DeviceRole | undefined;
  for (const { config: group, has } of config.chosenGroups)
    for (const name of devices.filter(has)) {
      const { options, remote } = group.managed;
      const [first] = unservedMirrors(options, remote, (action, subject) =>
        (account ??= accountOf()).deviceMay(name, action, subject),
      );
      if (first === undefined) continue;
      const lines = [
        `${first.what} would stay empty, because the login of ${name} lacks permissions. To grant them to all devices, run:`,
        `  frond auth account keys edit ${record.name} device --operator ${record.name} ${first.flags}`,
      ];
      throw new SetupError(lines.map((line) => printable(line)).join("\n"));
    }
}
