/** The file that holds a store's data key, wrapped with the operator's key. */
import { ByteWriter, NO_BYTES } from "./bytes.ts";
import { StorageError, type Disk } from "./disk.ts";
import type { Cipher, Encryption } from "./pack.ts";
import { readFile, replaceFile, type Steps } from "./steps.ts";

interface KeyFile {
  readonly path: string;
  /** Null if the file is missing or cannot be read. */
  readonly bytes: Uint8Array | null;
  readonly failure: StorageError | null;
}

/**
 * Opens the data key, creates it if there is none, and rewraps it if the operator's key has changed.
 * Each of two files holds the same value twice, because losing it would lose all data. One intact
 * half restores the others. Throws if a file exists and no configured key fits.
 */
export function* openDataKey(
  disk: Disk,
  path: string,
  encryption: Encryption | null,
  warn: (text: string) => void = () => {},
): Steps<Cipher | null> {
  const [first, spare] = [readKeyFile(disk, path), readKeyFile(disk, `${path}-copy`)];
  const failure = first.failure ?? spare.failure;
  const hasBytes = first.bytes !== null || spare.bytes !== null;
  const place = disk.describe(path);
  if (!hasBytes && failure !== null) throw failure;
  if (encryption === null) {
    if (!hasBytes) return null;
    throw new StorageError("key", `the store is encrypted (${place}), but no key is configured`);
  }
  // An intact first file decides, because the copy may be older.
  const isFirstIntact = isOtherWrapping(first.bytes, spare.bytes);
  const copies = hasBytes
    ? [...halvesOf(first.bytes), ...halvesOf(isFirstIntact ? null : spare.bytes)]
    : [encryption.createKey()];
  for (const copy of copies) {
    const opened = encryption.openKey(copy);
    if (opened === null) continue;
    const wrapped = opened.rewrapped ?? copy;
    const content = new ByteWriter().put(wrapped).put(wrapped).written();
    for (const file of [first, spare]) {
      if (file.bytes?.join() === content.join()) continue;
      const exists = file.bytes !== null || file.failure !== null;
      // A full disk must not prevent the start, but a file under an old key must not remain.
      const isOld = exists && (wrapped !== copy || isOtherWrapping(file.bytes, content));
      if (isOld || (!hasBytes && file === first)) yield* replaceFile(disk, file.path, content);
      else yield* restore(disk, file, content, exists || file === first ? warn : () => {});
    }
    return opened.cipher;
  }
  throw first.failure ?? new StorageError("key", `neither key nor prev_key decrypts ${place}`);
}

function readKeyFile(disk: Disk, path: string): KeyFile {
  try {
    return { path, bytes: readFile(disk, path), failure: null };
  } catch (error) {
    if (!(error instanceof StorageError) || error.code === "busy") throw error;
    return { path, bytes: null, failure: error };
  }
}

function halvesOf(bytes: Uint8Array | null): Uint8Array[] {
  if (bytes === null) return [];
  return [bytes.subarray(0, bytes.length >> 1), bytes.subarray(bytes.length >> 1)];
}

/**
 * Whether a file is intact, and wrapped separately from the other one. Such a file has two equal
 * halves of random bytes. Damage leaves unequal halves, a pattern, or most of the other file's bytes.
 */
function isOtherWrapping(bytes: Uint8Array | null, other: Uint8Array | null): boolean {
  if (bytes === null || bytes.length !== other?.length) return false;
  const [half = NO_BYTES, second = NO_BYTES] = halvesOf(bytes);
  const shared = half.filter((byte, i) => byte === other[i]).length;
  const isRandom = new Set(half).size > half.length / 2;
  return half.join() === second.join() && isRandom && shared < half.length / 4;
}

/** The other file has opened the store, so a failure only gets a warning. */
function* restore(
  disk: Disk,
  { path, bytes, failure }: KeyFile,
  content: Uint8Array,
  warn: (text: string) => void,
): Steps {
  const damage = bytes === null ? "is missing" : "is damaged";
  const fault = failure === null ? damage : `cannot be read (${failure.message})`;
  const text = `The key file ${disk.describe(path)} ${fault}`;
  try {
    yield* replaceFile(disk, path, content);
    warn(`${text}, and was restored from an intact copy`);
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    warn(`${text}, and cannot be restored: ${error.message}. The store uses an intact copy`);
  }
}
