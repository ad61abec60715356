/** Opens the stored streams or consumers of a folder. No exception of one of them reaches the others. */
import { messageOf } from "../../core/index.ts";
import {
  folderName,
  isFolderName,
  isUntried,
  nameOfFolder,
  startOrFail,
} from "../../storage/index.ts";
import type { Disk } from "../../storage/index.ts";
import {
  discardFolder,
  type FolderContext,
  holdsOnlyZeros,
  listFolder,
  TRASH_PREFIX,
} from "./folders.ts";
import type { Recovered } from "./message-store.ts";
import type { StoredAsset } from "./stored-asset.ts";

/** The stores of one kind in one folder. */
export interface Shelf<Store> {
  readonly context: FolderContext;
  readonly disk: Disk;
  readonly parent: string;
  open(folder: string, name: string, ignoresIndex: boolean): Store;
}

/**
 * Opens the stores in the subfolders of `parent`, and removes what a crash left half done.
 * `restored` names subfolders whose files may not be written yet. They are opened last.
 * It throws only if `parent` cannot be listed.
 */
export function recoverAssets<Store extends StoredAsset>(
  shelf: Shelf<Store>,
  restored: readonly string[] = [],
): Recovered<Store>[] {
  const { context, disk, parent } = shelf;
  const entries = new Set([...listFolder(disk, parent).sort(), ...restored]);
  return [...entries].flatMap((entry) => {
    const path = `${parent}/${entry}`;
    if (entry.startsWith(TRASH_PREFIX) && context.consumerChanges?.needs(path) !== true)
      startOrFail(
        (done) => disk.remove(path, done),
        () => {},
      );
    return (isFolderName(entry) ? recoverAsset(shelf, entry, false) : null) ?? [];
  });
}

/**
 * Null if the store was unfinished or holds only zeros, and is deleted now. After an exception it opens
 * the store once more, without its index. If that fails too, the store is offline and its files stay.
 */
export function recoverAsset<Store extends StoredAsset>(
  shelf: Shelf<Store>,
  entry: string,
  ignoresIndex: boolean,
): Recovered<Store> | null {
  const { context, disk } = shelf;
  const [folder, name] = [`${shelf.parent}/${entry}`, nameOfFolder(entry)];
  let store: Store | undefined;
  const destroy = (): void => {
    store?.retire();
    discardFolder(context, disk, folder);
  };
  try {
    store = shelf.open(folder, name, ignoresIndex);
    if (store.isUnfinished) {
      destroy();
      return null;
    }
    // `nameOfFolder` has checked the hash of a name that it could read.
    const isOwn = (name !== entry && store.name === name) || folderName(store.name) === entry;
    if (isOwn) return { name: store.name, store, destroy };
    if (holdsOnlyZeros(disk, folder)) {
      const text = `The files in ${disk.describe(folder)} hold only zeros, and are deleted`;
      context.host.log("error", `  ${text}. '${name}' is lost, and can be created again`);
      destroy();
      return null;
    }
    throw new Error(
      `the metadata in ${disk.describe(folder)} is damaged or belongs to another name`,
    );
  } catch (error) {
    store?.retire();
    const reason = messageOf(error);
    if (ignoresIndex || isUntried(error)) return { name, store: null, reason, destroy };
    const second = recoverAsset(shelf, entry, true);
    if (second?.store) {
      const text = `${disk.describe(folder)} has opened at the second attempt, without a saved index`;
      context.host.log("warn", `  ${text}. The first attempt failed with: ${reason}`);
    }
    return second;
  }
}
