/** The folders of streams and consumers: what may be deleted, and how. */
import { type Completion, type Disk, StorageError, type StorageHost } from "../../storage/index.ts";
import type { ConsumerChanges } from "./consumer-changes.ts";

/** A deleted store's folder has this prefix until it is removed. */
export const TRASH_PREFIX = "deleted.";
/** Marks a draft. It is a file and not a note, so that damage cannot bring it back. */
export const DRAFT_FILE = "draft";

interface Deletion {
  /** If not, its files are removed one by one, which may fail. */
  readonly isRenamed: boolean;
  readonly waiters: Completion[];
}

export interface FolderContext {
  readonly host: StorageHost;
  /** The deletions that are not synced yet. */
  readonly deletions: Set<Deletion>;
  /** The folders of deleted stores that could not be renamed, and so still have their own name. */
  readonly leftovers: Map<string, "removing" | "failed">;
  /** Null without a disk. */
  readonly consumerChanges: ConsumerChanges | null;
  /** Delays the closing of the storage until the returned function is called. */
  readonly busy: () => () => void;
}

const READ_BYTES = 64 * 1024;

const ignore = (): void => {};

export const isDraft = (disk: Disk, folder: string): boolean =>
  disk.size(`${folder}/${DRAFT_FILE}`) >= 0;

/** A file or a broken link in the place of a folder lists no names, but that proves nothing. */
export function checkIsFolder(disk: Disk, folder: string): void {
  if (disk.size(folder) >= 0 || disk.isBrokenLink?.(folder) === true)
    throw new StorageError("io", `${disk.describe(folder)} is not a folder`);
}

/** Returns no names only if nothing is there. */
export function listFolder(disk: Disk, folder: string): string[] {
  const names = disk.list(folder);
  if (names.length === 0) checkIsFolder(disk, folder);
  return names;
}

/** Whether all files at and below a path hold only zeros. False if anything there cannot be read. */
export function holdsOnlyZeros(disk: Disk, path: string): boolean {
  try {
    const size = disk.size(path);
    if (size < 0)
      return listFolder(disk, path).every((name) => holdsOnlyZeros(disk, `${path}/${name}`));
    const bytes = new Uint8Array(Math.min(size, READ_BYTES));
    for (let at = 0; at < size; at += bytes.length) {
      const isComplete = disk.read(path, at, bytes) === Math.min(bytes.length, size - at);
      if (!isComplete || bytes.some((byte) => byte !== 0)) return false;
    }
    return true;
  } catch {
    return false;
  }
}

/** Deletes a folder atomically: it is renamed at once and removed in the background. */
export function discardFolder(context: FolderContext, disk: Disk, folder: string): void {
  const { consumerChanges, leftovers } = context;
  const parent = folder.slice(0, Math.max(0, folder.lastIndexOf("/")));
  const trash = `${parent}/${TRASH_PREFIX}${Math.floor(context.host.random() * 2 ** 48)}`;
  if (leftovers.get(folder) === "removing") return;
  if (disk.isVolatile) return disk.remove(folder, ignore);
  consumerChanges?.forgetFolder(folder);
  leftovers.set(folder, "failed");
  try {
    disk.rename(folder, trash);
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    if (listFolder(disk, folder).length === 0) return void leftovers.delete(folder);
    // A full disk may refuse the rename, and must not prevent making room.
    const removed = context.busy();
    const synced = trackDeletion(context, false);
    leftovers.set(folder, "removing");
    return disk.remove(folder, (failure) => {
      if (failure === null) leftovers.delete(folder);
      else leftovers.set(folder, "failed");
      disk.syncFolder(parent, () => {
        synced(failure);
        removed();
      });
    });
  }
  leftovers.delete(folder);
  const done = context.busy();
  const synced = trackDeletion(context, true);
  disk.syncFolder(parent, () => {
    synced(null);
    disk.remove(trash, done);
  });
}

/** Returns the function to call when the deletion is synced. */
function trackDeletion({ deletions, host }: FolderContext, isRenamed: boolean): Completion {
  const deletion: Deletion = { isRenamed, waiters: [] };
  deletions.add(deletion);
  return (error) => {
    deletions.delete(deletion);
    for (const waiter of deletion.waiters) host.defer(() => waiter(error));
  };
}

/**
 * Clears a folder for a new store. It deletes only what a deletion or an unfinished restore has left.
 * Anything else may be a store that recovery has missed, so it throws.
 */
export function vacateFolder(context: FolderContext, disk: Disk, folder: string): void {
  const { leftovers } = context;
  if (listFolder(disk, folder).length > 0) {
    if (!leftovers.has(folder) && !isDraft(disk, folder)) {
      const remedy = "restart the server to open them, or move the folder away";
      throw new StorageError("io", `${disk.describe(folder)} already has files; ${remedy}`);
    }
    discardFolder(context, disk, folder);
  } else if (leftovers.get(folder) === "failed") leftovers.delete(folder);
  if (leftovers.has(folder))
    throw new StorageError("io", `${disk.describe(folder)} is still being deleted; try again`);
}
