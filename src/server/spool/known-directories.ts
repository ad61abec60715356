/**
 * Remembers the directories of spools and queues that configuration files have used. An edited file no longer
 * says where the old directory is. These records are only hints, so failures are ignored.
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import type { DirectoryUse } from "../../runtime/spool/folders/ownership.ts";
import { json } from "../../core/index.ts";
import { makeFolders } from "../../storage/node/ownership.ts";
import { writeAnew } from "../../platform/files/atomic-write.ts";
import { stateDirectory } from "../jetstream/default-store.ts";
import { querySystem } from "../../platform/system-query.ts";

/** Version 1 is followed by the path, and version 2 by `RECORD` as JSON. */
const [VERSION_1, VERSION_2] = ["version 1\n", "version 2\n"];
const RECORD = json.struct("record", {
  directory: json.string,
  identified_by_file: json.bool,
  cwd: json.string,
  exact: json.bool,
});

interface KnownDirectory {
  readonly directory: string;
  /** Null in a record of version 1. */
  readonly use: DirectoryUse | null;
}

const hashOf = (path: string): string =>
  createHash("sha256").update(path).digest("hex").slice(0, 16);

/** The directories that were used by a configuration file in the same folder as this one. */
export function knownDirectories(configFile: string): Map<string, DirectoryUse | null> {
  const prefix = hashOf(dirname(configFile));
  try {
    const names = readdirSync(recordsFolder()).filter((name) => name.startsWith(prefix));
    const records = names.flatMap((name) => parseRecord(readRecord(name)) ?? []);
    return new Map(records.map(({ directory, use }) => [directory, use]));
  } catch {
    return new Map();
  }
}

export function rememberDirectory(configFile: string, directory: string, use: DirectoryUse): void {
  const name = `${hashOf(dirname(configFile))}-${hashOf(directory)}`;
  const record = { directory, identified_by_file: use.isIdentifiedByFile, cwd: use.cwd };
  const text =
    VERSION_2 + JSON.stringify(use.isIdentifiedByFile ? record : { ...record, exact: true });
  try {
    const folder = recordsFolder();
    if (readRecord(name) === text) return;
    makeFolders(folder);
    for (const other of readdirSync(folder)) {
      const old = parseRecord(readRecord(other));
      if (old !== null && !existsSync(old.directory)) rmSync(join(folder, other), { force: true });
    }
    writeAnew(join(folder, name), text, { mode: 0o666, syncs: "nothing", keepsOwner: true });
  } catch {
    // A server may have no writable home. Its default directories are searched regardless.
  }
}

const recordsFolder = (): string => join(stateDirectory(), "spool-dirs");

/** "" if it cannot be read, so that one record does not hide the others. */
function readRecord(name: string): string {
  const path = join(recordsFolder(), name);
  return querySystem(() => readFileSync(path, "utf8"), "");
}

function parseRecord(text: string): KnownDirectory | null {
  if (text.startsWith(VERSION_1)) return { directory: text.slice(VERSION_1.length), use: null };
  const read = text.startsWith(VERSION_2)
    ? json.readStruct(text.slice(VERSION_2.length), RECORD)
    : null;
  if (read?.ok !== true) return null;
  const { directory, identified_by_file: byFile = false, cwd = "", exact = false } = read.value;
  // Frond 0.3 wrote false for a variable in any option. No variable has chosen the default directory.
  const isIdentifiedByFile = byFile || (!exact && directory === join(cwd, "spool"));
  return directory ? { directory, use: { isIdentifiedByFile, cwd } } : null;
}
