/**
 * Keeps a directory with its owner. Without this, one run as root would leave files there that the
 * service's own user cannot open.
 */
import {
  constants,
  fchownSync,
  lchownSync,
  lstatSync,
  mkdirSync,
  openSync,
  statSync,
} from "node:fs";
import { dirname, resolve } from "node:path";

/** The first group is the one that new files get. */
export interface UserIds {
  readonly uid: number;
  readonly groups: readonly number[];
}

/** The ID of the user and the group that own nothing. */
export const NOBODY = 65_534;

/** Runs `work` with the user's effective IDs and no other groups, or `otherwise` if this process may not take them. */
export function asUser<T, U>({ uid, groups }: UserIds, work: () => T, otherwise: () => U): T | U {
  if (uid !== 0 && process.geteuid?.() === uid) return work();
  const [ownGroup = 0, ownGroups = []] = [process.getegid?.(), process.getgroups?.()];
  const undo: (() => void)[] = [];
  const switches = (): boolean => {
    try {
      process.setgroups?.([...groups]);
      undo.unshift(() => process.setgroups?.(ownGroups));
      process.setegid?.(groups[0] ?? uid);
      undo.unshift(() => process.setegid?.(ownGroup));
      process.seteuid?.(uid);
      undo.unshift(() => process.seteuid?.(0));
      return process.geteuid?.() === uid;
    } catch {
      return false;
    }
  };
  try {
    if (switches()) return work();
  } finally {
    for (const step of undo) step();
  }
  return otherwise();
}

/** Gives what root has created to the owner of its folder. A symbolic link is not followed. */
export function keepOwner(path: string): void {
  if (process.geteuid?.() !== 0) return;
  try {
    const { uid, gid } = statSync(dirname(path));
    if (uid !== 0 && lstatSync(path).uid === 0) lchownSync(path, uid, gid);
  } catch {
    // FAT has no owners, and root in a container may lack the capability.
  }
}

/**
 * Opens a file with `O_CREAT` in `flags`. Only a file that root creates in this call goes to the
 * owner of its folder. Root follows another user's link there only with that user's rights.
 */
export function openKeepingOwner(path: string, flags: number, mode: number): number {
  const folder = process.geteuid?.() === 0 ? statSync(dirname(path)) : null;
  if (folder === null || folder.uid === 0) return openSync(path, flags, mode);
  let fd: number;
  try {
    fd = openSync(path, flags | constants.O_EXCL, mode);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    const found = lstatSync(path);
    const follow = (): number => openSync(path, flags, mode);
    const openPlain = (): number => openSync(path, flags | constants.O_NOFOLLOW, mode);
    if (!found.isSymbolicLink()) return openPlain();
    return found.uid === 0
      ? follow()
      : asUser({ uid: found.uid, groups: [found.gid || NOBODY] }, follow, openPlain);
  }
  try {
    fchownSync(fd, folder.uid, folder.gid);
  } catch {
    // As in `keepOwner`.
  }
  return fd;
}

/** Creates a folder and its parents, which only their owner can enter. Returns the first one created. */
export function makeFolders(folder: string): string | undefined {
  const path = resolve(folder);
  const first = mkdirSync(path, { recursive: true, mode: 0o700 });
  if (first === undefined || process.geteuid?.() !== 0) return first;
  const created: string[] = [];
  for (let at = path; at.length >= first.length; at = dirname(at)) created.unshift(at);
  for (const one of created) keepOwner(one);
  return first;
}
