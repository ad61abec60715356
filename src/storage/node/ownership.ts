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
 * owner of its folder.
 */
export function openKeepingOwner(path: string, flags: number, mode: number): number {
  const folder = process.geteuid?.() === 0 ? statSync(dirname(path)) : null;
  if (folder === null || folder.uid === 0) return openSync(path, flags, mode);
  let fd: number;
  try {
    fd = openSync(path, flags | constants.O_EXCL, mode);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    return openSync(path, flags, mode);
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
