/**
 * Keeps a directory with its owner. Without this, one run as root would leave files there that the
 * service's own user cannot open.
 */
import { lchownSync, lstatSync, mkdirSync, statSync } from "node:fs";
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

/** Creates a folder and its parents, which only their owner can enter. */
export function makeFolders(folder: string): void {
  const path = resolve(folder);
  const first = mkdirSync(path, { recursive: true, mode: 0o700 });
  if (first === undefined || process.geteuid?.() !== 0) return;
  const created: string[] = [];
  for (let at = path; at.length >= first.length; at = dirname(at)) created.unshift(at);
  for (const one of created) keepOwner(one);
}
