/**
 * Remembers the spool directories that configuration files have used. An edited file no longer
 * says where the old directory is. These records are only hints, so failures are ignored.
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { keepOwner, makeFolders } from "../../../storage/node/ownership.ts";

/** A record is this line, followed by the path. */
const HEADER = "version 1\n";

const hashOf = (path: string): string =>
  createHash("sha256").update(path).digest("hex").slice(0, 16);

/** The directories that were used by a configuration file in the same folder as this one. */
export function knownDirectories(configFile: string): string[] {
  const prefix = hashOf(dirname(configFile));
  try {
    const names = readdirSync(recordsFolder()).filter((name) => name.startsWith(prefix));
    return names.flatMap((name) => directoryIn(name) ?? []);
  } catch {
    return [];
  }
}

export function rememberDirectory(configFile: string, directory: string): void {
  const name = `${hashOf(dirname(configFile))}-${hashOf(directory)}`;
  try {
    const folder = recordsFolder();
    if (directoryIn(name) === directory) return;
    makeFolders(folder);
    for (const other of readdirSync(folder)) {
      const old = directoryIn(other);
      if (old !== null && !existsSync(old)) rmSync(join(folder, other), { force: true });
    }
    writeFileSync(join(folder, name), HEADER + directory);
    keepOwner(join(folder, name));
  } catch {
    // A server may have no writable home. Its default directories are searched regardless.
  }
}

/** systemd sets `STATE_DIRECTORY` for a unit that has `StateDirectory`. */
function recordsFolder(): string {
  const { STATE_DIRECTORY, XDG_STATE_HOME } = process.env;
  const ofUser = (): string => join(XDG_STATE_HOME || join(homedir(), ".local", "state"), "frond");
  return join(STATE_DIRECTORY?.split(":")[0] || ofUser(), "spool-dirs");
}

function directoryIn(name: string): string | null {
  const path = join(recordsFolder(), name);
  const text = existsSync(path) ? readFileSync(path, "utf8") : "";
  return text.startsWith(HEADER) ? text.slice(HEADER.length) : null;
}
