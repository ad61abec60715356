/** The file that holds a store's data key, wrapped with the operator's key. */
import { ByteWriter } from "./bytes.ts";
import { StorageError, type Disk } from "./disk.ts";
import type { Cipher, Encryption } from "./pack.ts";
import { readFile, readHint, replaceFile, type Steps } from "./steps.ts";

/**
 * Opens the data key, creates it if there is none, and rewraps it if the operator's key has changed.
 * Throws if the file exists and no configured key fits.
 */
export function* openDataKey(
  disk: Disk,
  path: string,
  encryption: Encryption | null,
): Steps<Cipher | null> {
  const sparePath = `${path}-copy`;
  const spare = readHint(disk, sparePath);
  const stored = spare === null ? readFile(disk, path) : (readHint(disk, path) ?? spare);
  const place = disk.describe(path);
  if (encryption === null) {
    if (stored === null) return null;
    throw new StorageError("key", `the store is encrypted (${place}), but no key is configured`);
  }
  // Each of two files holds the same value twice, because losing it would lose all data.
  const half = (stored?.length ?? 0) >> 1;
  const copies = stored
    ? [stored.subarray(0, half), stored.subarray(half)]
    : [encryption.createKey()];
  for (const copy of copies) {
    const opened = encryption.openKey(copy);
    if (opened === null) continue;
    const wrapped = opened.rewrapped ?? copy;
    const content = new ByteWriter().put(wrapped).put(wrapped).written();
    if (stored === null || wrapped !== copies[0]) yield* replaceFile(disk, path, content);
    try {
      if (spare?.join() !== content.join()) yield* replaceFile(disk, sparePath, content);
    } catch (error) {
      // A full disk must not prevent the start, but a copy under an old key must not remain.
      if (spare !== null || !(error instanceof StorageError)) throw error;
    }
    return opened.cipher;
  }
  throw new StorageError("key", `neither key nor prev_key decrypts ${place}`);
}
