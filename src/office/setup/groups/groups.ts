/** Finds a fleet's groups: `groups/NAME.txt` lists the devices, and `groups/NAME.conf` has their settings. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { extname } from "node:path";
import { messageOf, printable } from "../../../core/index.ts";
import { SetupError } from "../errors.ts";
import type { FleetFolder } from "../folder.ts";
import { namesInFile } from "./name-list.ts";

export const GROUPS = "groups";

/** The paths are relative to the fleet's folder. */
export interface Group {
  readonly name: string;
  readonly conf: string;
  readonly list: string;
}

/** A list may spell a name in another letter case, or with its accents composed differently. */
export const plainSpelling = (name: string): string => name.normalize().toLowerCase();

export class Groups {
  /** Sorted by name. */
  readonly all: Group[] = [];
  /** Files and lines that have no effect. */
  readonly warnings: string[] = [];
  readonly #byDevice = new Map<string, Group[]>();

  /** Throws if a group's list cannot be read, because any device might be in it. */
  constructor(folder: FleetFolder) {
    const stemOf = (file: string): string => file.slice(0, -extname(file).length);
    for (const files of Map.groupBy(filesIn(folder), (file) =>
      plainSpelling(stemOf(file)),
    ).values()) {
      const withEnding = (ending: string): string[] =>
        files.filter((file) => extname(file).toLowerCase() === ending);
      const [[conf], [list]] = [withEnding(".conf"), withEnding(".txt")];
      // An owner may keep lists for `--names` here.
      if (conf === undefined) continue;
      const path = folder.path(`${GROUPS}/${conf}`);
      if (list === undefined) {
        this.warnings.push(printable(`${path} has no effect without the list ${stemOf(conf)}.txt`));
        continue;
      }
      if (files.length > 2)
        throw new SetupError(
          printable(
            `${folder.path(GROUPS)} has files that differ only in letter case: ${files.join(", ")}`,
          ),
        );
      this.#add(folder, {
        name: stemOf(conf),
        conf: `${GROUPS}/${conf}`,
        list: `${GROUPS}/${list}`,
      });
    }
  }

  /** The groups whose lists have the device. */
  of(device: string): readonly Group[] {
    return this.#byDevice.get(plainSpelling(device)) ?? [];
  }

  /** The name of the device's group, "" if it is in none, and null if it is in several. */
  nameOf(device: string): string | null {
    const [first, second] = this.of(device);
    return second === undefined ? (first?.name ?? "") : null;
  }

  #add(folder: FleetFolder, group: Group): void {
    const path = folder.path(group.list);
    const names = namesInFile(readList(path), path);
    this.all.push(group);
    for (const name of new Set(names.map(plainSpelling)))
      this.#byDevice.set(name, [...this.of(name), group]);
    const pattern = names.find((name) => name.includes("*"));
    if (pattern !== undefined)
      this.warnings.push(
        printable(`${path}: "${pattern}" has no effect, because a group takes no patterns`),
      );
  }
}

/** Without the hidden files that editors and macOS leave beside the real ones. */
function filesIn(folder: FleetFolder): string[] {
  const dir = folder.path(GROUPS);
  if (statSync(dir, { throwIfNoEntry: false })?.isDirectory() !== true) return [];
  return readdirSync(dir, { withFileTypes: true })
    .filter((entry) => !entry.isDirectory() && /^[^.].*\.(conf|txt)$/i.test(entry.name))
    .map(({ name }) => name)
    .sort();
}

function readList(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new SetupError(printable(`cannot read ${path}: ${messageOf(error)}`));
  }
}
