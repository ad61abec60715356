/** Lists the folders of a nats-server's store. */
import { type Disk, onDiskFailure } from "../../storage/index.ts";
import { ROOT } from "../store/index.ts";

/** The root of an ext4 volume has this folder, which only root can read. */
const LOST_AND_FOUND = "lost+found";

/** The sorted names in a folder that may be the root of a volume. */
export function foreignNames(disk: Disk, folder: string): string[] {
  const isReadable = (name: string): boolean => {
    try {
      disk.list(folder === "" ? name : `${folder}/${name}`);
      return true;
    } catch (error) {
      return onDiskFailure(error, false);
    }
  };
  const names = disk.list(folder).filter((name) => name !== LOST_AND_FOUND || isReadable(name));
  return names.sort();
}

export const foreignAccounts = (disk: Disk): string[] =>
  foreignNames(disk, "").filter((name) => name !== ROOT);
