/** The stored streams of an account, or consumers of a stream, that cannot be served. Their files stay until they are deleted. */
import { folderName, StorageError } from "../../storage/index.ts";
import { apiError } from "../base/errors.ts";

export interface OfflineAsset {
  readonly reason: string;
  /** A stream's subjects, if its configuration could be read. */
  readonly subjects?: readonly string[] | undefined;
  destroy(): void;
}

/** By name. A folder's name holds only the start of a long name, so it stands for that name if the files cannot be read. */
export class OfflineAssets extends Map<string, OfflineAsset> {
  find(name: string): OfflineAsset | undefined {
    return this.get(this.#keyOf(name));
  }

  /** Deletes the files. False if no such asset is offline. */
  destroy(name: string): boolean {
    try {
      this.find(name)?.destroy();
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      throw apiError("streamGeneral", `its files cannot be deleted: ${error.message}`);
    }
    return this.delete(this.#keyOf(name));
  }

  #keyOf(name: string): string {
    return this.size === 0 || this.has(name) ? name : folderName(name);
  }
}
