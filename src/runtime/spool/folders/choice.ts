/** Chooses the folder of each spool that a directory must open. */
import {
  assign,
  deviceFolderName,
  type FolderEntry,
  isSameLink,
  mayBeOfRemote,
  newFolderName,
  type SpoolOwner,
} from "../../../spool/index.ts";
import type { WantedSpool } from "../wanted.ts";

export function ownedOf(folders: readonly FolderEntry[]): { folder: string; owner: SpoolOwner }[] {
  return folders.flatMap(({ folder, owner }) => (owner ? [{ folder, owner }] : []));
}

/**
 * The rules, in their order:
 * 1. A spool gets the folder that records its link.
 * 2. A spool gets the folder with its name, if that folder's owner cannot be read.
 * 3. A remote gets any other such folder of its account, because the hub or the login may have changed
 *    since the folder got its name. With a second folder, the first one's backlog would never be sent.
 * 4. A spool gets the folder that `assign` has matched, or else the one with its name.
 *
 * `folders` are those that no spool has open.
 */
export function chooseFolders(
  wanted: readonly WantedSpool[],
  folders: readonly FolderEntry[],
  isOpen: (folder: string) => boolean,
): Map<WantedSpool, FolderEntry> {
  const found = assign(wanted, ownedOf(folders));
  const entries = new Map(folders.map((entry) => [entry.folder, entry]));
  const unread = new Set(folders.filter(({ fault }) => fault !== undefined));
  const chosen = new Map<WantedSpool, FolderEntry>();
  const taken = new Set<string>();
  const isTaken = (name: string): boolean =>
    isOpen(name) || taken.has(name) || Boolean(entries.get(name)?.owner);
  const named = ({ owner, template }: WantedSpool): FolderEntry => {
    const folder = template === null ? newFolderName(owner, isTaken) : deviceFolderName(owner);
    return { ...entries.get(folder), folder, owner: null };
  };
  const rules: ((one: WantedSpool) => FolderEntry | false | undefined)[] = [
    (one) => {
      const entry = found.get(one);
      return entry !== undefined && isSameLink(one.owner, entry.owner) && entry;
    },
    (one) => {
      const entry = unread.size === 0 ? undefined : entries.get(named(one).folder);
      return entry !== undefined && unread.has(entry) && entry;
    },
    ({ owner }) =>
      owner.kind === "remote" && [...unread].find(({ folder }) => mayBeOfRemote(folder, owner)),
    (one) => found.get(one) ?? named(one),
  ];
  for (const rule of rules) {
    for (const one of wanted) {
      const entry = !chosen.has(one) && rule(one);
      if (!entry) continue;
      chosen.set(one, entry);
      taken.add(entry.folder);
      unread.delete(entry);
    }
  }
  return chosen;
}
