/** Compares the folder's serial with what the devices report and have answered. */
import { RESULTS_STREAM } from "../../fleet/contract/names.ts";
import type { RequestRow, StreamDevice } from "../../fleet/contract/rows.ts";
import { absentIf, CODES, type StreamInfo } from "../manager/api.ts";
import { codeOf } from "../manager/errors.ts";
import type { FleetManager } from "../manager/index.ts";
import { recordSubject } from "../manager/requests/records.ts";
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

/** The IDs of a change's rounds, in order. `prune` may have deleted any of them, so counting up would end too early. */
async function roundIds({ api }: FleetManager, serial: number): Promise<string[]> {
  const [rounds, prefix] = [[1], recordSubject(`${changeId(serial, 1)}-`)];
  for (let offset = 0; ;) {
    const page = await api
      .callWithRetries<StreamInfo & { total: number }>(`STREAM.INFO.${RESULTS_STREAM}`, {
        subjects_filter: recordSubject("*"),
        offset,
      })
      .catch(absentIf(CODES.streamNotFound));
    const subjects = Object.keys(page?.state.subjects ?? {});
    for (const subject of subjects) {
      const round = subject.startsWith(prefix) ? subject.slice(prefix.length) : "";
      if (/^\d+$/.test(round)) rounds.push(Number(round));
    }
    offset += subjects.length;
    if (subjects.length === 0 || offset >= (page?.total ?? 0))
      return rounds.sort((a, b) => a - b).map((round) => changeId(serial, round));
  }
}

/** An installation has no proof, so it must not get a configuration whose only proofs have failed. */
export async function checkIssuable(fleet: FleetManager, config: DeviceConfig): Promise<void> {
  const { serial } = config;
  if (serial === 0) return;
  const { devices } = await fleet.list();
  checkSerialIsUnused(config, devices);
  if (config.hasChanged || devices.some((device) => device.config === serial)) return;
  const rows: RequestRow[] = [];
  for (const id of await roundIds(fleet, serial)) rows.push(...(await resultsOrNone(fleet, id)));
  const answers = rows.filter(({ state }) => state === "done" || state === "failed");
  const latest = new Map(answers.map((row) => [row.name, row]));
  const failed = [...latest.values()].find(({ state }) => state === "failed");
  if (failed !== undefined)
    throw new SetupError(
      printable(
        `${failed.name} has refused this device.conf, and no device runs it: ${failed.error}. Correct the file, or add --force`,
      ),
    );
}
