/** Compares the folder's serial with what the devices report and have answered. */
import type { RequestRow, StreamDevice } from "../../fleet/contract/rows.ts";
import { codeOf } from "../manager/errors.ts";
import type { FleetManager } from "../manager/index.ts";
import { someOf } from "../manager/words.ts";
import { printable } from "../../core/index.ts";
import { SetupError } from "./errors.ts";
import type { DeviceConfig } from "./device-config.ts";

/** A device runs each ID once, so each repeat of a failed or expired change is a further round. */
export const changeId = (serial: number, round: number): string =>
  `config-${serial}${round === 1 ? "" : `-${round}`}`;

export const resultsOrNone = (fleet: FleetManager, id: string): Promise<RequestRow[]> =>
  fleet
    .results(id)
    .catch((error: unknown) => (codeOf(error) === "NO_REQUEST" ? [] : Promise.reject(error)));

export const aheadText = (serial: number): string =>
  `the serial ${serial} did not come from this folder, which may be an older copy. To replace that configuration, push with --serial ${serial + 1}`;

/** The user chooses a higher serial, because a device can report any. */
export function checkSerialIsUnused(
  { hasChanged, serial }: DeviceConfig,
  devices: readonly StreamDevice[],
): void {
  const ahead = devices.filter(({ config = 0 }) => hasChanged && config >= serial);
  if (ahead.length === 0) return;
  const highest = Math.max(...ahead.map(({ config = 0 }) => config));
  throw new SetupError(`${someOf(ahead.map(({ name }) => name))}: ${aheadText(highest)}`);
}

/** An installation has no proof, so it must not get a configuration whose only proofs have failed. */
export async function checkIssuable(fleet: FleetManager, config: DeviceConfig): Promise<void> {
  const { serial } = config;
  if (serial === 0) return;
  const { devices } = await fleet.list();
  checkSerialIsUnused(config, devices);
  if (config.hasChanged || devices.some((device) => device.config === serial)) return;
  const failed = (await resultsOrNone(fleet, changeId(serial, 1))).find(
    ({ state }) => state === "failed",
  );
  if (failed !== undefined)
    throw new SetupError(
      printable(
        `${failed.name} has refused this device.conf, and no device runs it: ${failed.error}. Correct the file, or add --force`,
      ),
    );
}
