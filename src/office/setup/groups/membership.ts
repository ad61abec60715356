/**
 * Keeps each device's last group in `fleet.json`, so that no serial stands for two texts of one device.
 *
 * 1. A device is recorded when it is issued or pushed to. A name that is only listed is not.
 * 2. If the lists put a recorded device into another group, or into none, the serial rises.
 * 3. Nobody has a new serial yet, so the record then follows the lists, and drops the devices in no group.
 */
import { SetupError } from "../errors.ts";
import type { GroupRecord } from "../folder.ts";
import type { Groups } from "./groups.ts";

/** Every release reads at most 512 KiB of `fleet.json`. */
const MAX_KIB = 448;

export class Membership {
  readonly #groups: Groups;
  readonly #records: readonly GroupRecord[];
  /** Each recorded device's group. */
  readonly #last = new Map<string, string>();
  /** The groups to which a recorded device has moved. */
  readonly #joined = new Set<string>();

  constructor(groups: Groups, records: readonly GroupRecord[] = []) {
    this.#groups = groups;
    this.#records = records;
    for (const { name, devices } of records)
      for (const device of devices.split(" ").filter(Boolean)) {
        this.#last.set(device, name);
        const now = groups.nameOf(device) ?? name;
        if (now !== name) this.#joined.add(now);
      }
  }

  get hasMoves(): boolean {
    return this.#joined.size > 0;
  }

  /** The serial since which a group has had this content and gained no device of another, if it is an earlier one. */
  unchangedSince(group: string, hash: string): number | undefined {
    if (this.#joined.has(group)) return undefined;
    return this.#records.find((one) => one.name === group && one.hash === hash)?.since;
  }

  /** The records after the `chosen` devices have got the serial. `hashes` has each group's content by its name. */
  next(
    hashes: ReadonlyMap<string, string>,
    chosen: readonly string[],
    serial: number,
    isNewSerial: boolean,
  ): GroupRecord[] {
    const nameOf = (device: string): string =>
      this.#groups.nameOf(device) ?? this.#last.get(device) ?? "";
    const kept = [...this.#last.keys()].filter((device) => !isNewSerial || nameOf(device) !== "");
    const members = Map.groupBy([...new Set([...kept, ...chosen])].sort(), nameOf);
    const records = [...hashes].map(([name, hash]) => ({
      name,
      hash,
      since: this.unchangedSince(name, hash) ?? serial,
      devices: members.get(name)?.join(" ") ?? "",
    }));
    if (Buffer.byteLength(JSON.stringify(records, null, 8)) > MAX_KIB * 1024)
      throw new SetupError(
        `a fleet with groups has room for ${MAX_KIB} KiB of names. Remove retired devices from the lists, or split the fleet`,
      );
    return records;
  }
}
