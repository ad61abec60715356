/** Compares the folder's serial with what the devices report and have answered. */
import { deviceNameFault } from "../../config/index.ts";
import { RESULTS_STREAM } from "../../fleet/contract/names.ts";
import type { RequestRow, StreamDevice } from "../../fleet/contract/rows.ts";
import { absentIf, CODES, type StreamInfo } from "../manager/api.ts";
import { codeOf } from "../manager/errors.ts";
import type { FleetManager } from "../manager/index.ts";
import { recordSubject } from "../manager/requests/records.ts";
import { scanStatuses } from "../manager/statuses.ts";
import { someOf } from "../manager/words.ts";
import { printable } from "../../core/index.ts";
import { SetupError } from "./errors.ts";
import type { DeviceConfig } from "./device-config.ts";

type Configured = Pick<StreamDevice, "name" | "config">;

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
  devices: readonly Configured[],
): void {
  const ahead = devices.filter(({ config = 0 }) => hasChanged && config >= serial);
  if (ahead.length === 0) return;
  const highest = Math.max(...ahead.map(({ config = 0 }) => config));
  throw new SetupError(`${someOf(ahead.map(({ name }) => name))}: ${aheadText(highest)}`);
}

/** The IDs of the changes from one serial to another, in order. `prune` may have deleted any of them, so counting up would end too early. */
async function changeIds({ api }: FleetManager, from: number, to: number): Promise<string[]> {
  const [found, prefix] = [[{ serial: to, round: 1 }], recordSubject("config-")];
  for (let offset = 0; ;) {
    const page = await api
      .callWithRetries<StreamInfo & { total: number }>(`STREAM.INFO.${RESULTS_STREAM}`, {
        subjects_filter: recordSubject("*"),
        offset,
      })
      .catch(absentIf(CODES.streamNotFound));
    const subjects = Object.keys(page?.state.subjects ?? {});
    for (const subject of subjects.filter((one) => one.startsWith(prefix))) {
      const [, serial, round = 1] = /^(\d+)(?:-(\d+))?$/.exec(subject.slice(prefix.length)) ?? [];
      if (Number(serial) >= from && Number(serial) <= to)
        found.push({ serial: Number(serial), round: Number(round) });
    }
    offset += subjects.length;
    if (subjects.length === 0 || offset >= (page?.total ?? 0)) break;
  }
  found.sort((a, b) => a.serial - b.serial || a.round - b.round);
  return [...new Set(found.map(({ serial, round }) => changeId(serial, round)))];
}

/** As in the list, a status that the hub cannot supply counts as none. */
async function reportedSerials({ api }: FleetManager): Promise<Configured[]> {
  const serials = new Map<string, number | undefined>();
  await scanStatuses(api, (name, { status }) => {
    if (deviceNameFault(name) === null) serials.set(name, status?.config);
  }).catch(() => null);
  return [...serials.keys()].sort().map((name) => ({ name, config: serials.get(name) }));
}

/**
 * An installation has no proof, so it must not get a configuration whose only proofs have failed.
 * Another group's edit raises the serial too, so a group's text may have been sent under several.
 */
export async function checkIssuable(fleet: FleetManager, config: DeviceConfig): Promise<void> {
  const { serial, hasChanged } = config;
  if (serial === 0) return;
  const devices = await reportedSerials(fleet);
  checkSerialIsUnused(config, devices);
  for (const { name: group, since, has } of config.chosenGroups) {
    const runsIt = ({ name, config: own = -1 }: Configured): boolean =>
      has(name) && own >= since && own <= serial;
    if ((hasChanged && since === serial) || devices.some(runsIt)) continue;
    const rows: RequestRow[] = [];
    for (const id of await changeIds(fleet, since, serial))
      rows.push(...(await resultsOrNone(fleet, id)));
    const answers = rows.filter(({ state }) => state === "done" || state === "failed");
    const latest = new Map(answers.map((row) => [row.name, row]));
    const failed = [...latest.values()].find(({ name, state }) => has(name) && state === "failed");
    if (failed === undefined) continue;
    const forGroup = group === "" ? "" : ` for the group ${group}`;
    throw new SetupError(
      printable(
        `${failed.name} has refused this device.conf${forGroup}, and no device runs it: ${failed.error}. Correct the file, or add --force`,
      ),
    );
  }
}
