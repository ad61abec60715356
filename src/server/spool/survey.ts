/** Describes a server's directories to `planFolders` before they are locked. It only reads. */
import { join } from "node:path";
import { quoteText } from "../../core/index.ts";
import { type FolderEntry, readFolders, readSnapshot } from "../../spool/index.ts";
import { succeeds } from "../../storage/index.ts";
import { NodeDisk } from "../../storage/node/index.ts";
import { date, now } from "../../runtime/clock.ts";
import type { FolderReader, Site } from "../../runtime/spool/folders/site.ts";
import { withIdentity } from "../../runtime/spool/identity.ts";
import { Templates } from "../../runtime/spool/templates.ts";
import type { WantedSpool } from "../../runtime/spool/wanted.ts";
import { absolutePath, type Ownership } from "./ownership.ts";

const CLOCKS = { now, date: () => date() };

/** Throws if a configured directory cannot be resolved. */
export function survey(
  identity: Ownership,
  wanted: readonly WantedSpool[],
  systemAccount: string,
): Site {
  const configured = wanted.map((one) => withIdentity(one, identity.configFile));
  const templates = new Templates(configured, systemAccount);
  return {
    configured,
    devices: templates.all.length === 0 ? null : templates,
    directories: [...new Set(wanted.flatMap(({ directory }) => directory || []).map(locate))],
    reader: newReader(),
    history: { identity, directories: identity.earlierDirectories("spool") },
  };
}

/** The accounts that have an implicit spool in this directory. What cannot be read is opened when a link needs it. */
export function implicitAccounts(directory: string): string[] {
  let folders: FolderEntry[] = [];
  const isOfRemote = (folder: string): boolean => !/^.{1,12}_user_/.test(folder);
  succeeds(() => (folders = reading(directory, (disk) => readFolders(disk, isOfRemote))));
  return folders.flatMap(({ owner }) => (owner?.implicit ? owner.account : []));
}

function locate(directory: string): string {
  const path = absolutePath(directory);
  if (path !== null) return path;
  const cause = `${quoteText(directory)} is relative, and the working directory has been deleted`;
  throw new Error(`${cause}; give store_dir or dir as an absolute path`);
}

function newReader(): FolderReader {
  const listed = new Map<string, FolderEntry[]>();
  return {
    locate,
    pathOf: join,
    foldersIn(directory) {
      const folders = listed.getOrInsertComputed(directory, () => reading(directory, readFolders));
      return folders;
    },
    backlogOf: ({ directory, folder }) =>
      reading(directory, (disk) => {
        const { count, bytes } = readSnapshot(CLOCKS, disk, folder);
        return { count, bytes };
      }),
  };
}

/** Takes no lock. */
function reading<T>(directory: string, read: (disk: NodeDisk) => T): T {
  const disk = new NodeDisk(directory, () => {});
  try {
    return read(disk);
  } finally {
    disk.close();
  }
}
