/** Turns arbitrary names into folder names that are safe on every file system. */
import {
  bytesToHex,
  latin1,
  type Latin1,
  latin1Bytes,
  latin1ToUtf8,
  sha256,
  utf8ToLatin1,
} from "../core/index.ts";

const MAX_READABLE_LENGTH = 64;
const HASH_BYTES = 10;

/**
 * A readable prefix and a hash of the whole name. The prefix has no separators or dots. The hash
 * keeps names apart that differ only in case, and rules out reserved names such as `CON`.
 */
export function folderName(name: string): string {
  // `utf8Bytes` would give one folder to names that differ only in a lone surrogate.
  const bytes = latin1Bytes(utf8ToLatin1(name));
  const readable = latin1(bytes, 0, Math.min(bytes.length, MAX_READABLE_LENGTH))
    .replace(/[^\w$-]/g, (char) => `%${bytesToHex(latin1Bytes(char))}`)
    .slice(0, MAX_READABLE_LENGTH);
  return `${readable}-${bytesToHex(sha256(bytes).subarray(0, HASH_BYTES))}`;
}

export const isFolderName = (folder: string): boolean => /^[\w$%-]*-[0-9a-f]{20}$/.test(folder);

/** The name that a folder stands for, or the folder's own name if the prefix was shortened. */
export function nameOfFolder(folder: string): string {
  const prefix = folder.slice(0, -2 * HASH_BYTES - 1);
  const raw = prefix.replace(/%([0-9a-f]{2})/g, (_, code: string) =>
    String.fromCharCode(Number.parseInt(code, 16)),
  );
  const name = latin1ToUtf8(raw as Latin1);
  return folderName(name) === folder ? name : folder;
}
