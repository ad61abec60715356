/** Replaces a file by writing `<path>.part` and renaming it, so that readers never see a part of it. */
import fs from "node:fs";
import { keepOwner } from "../../../storage/node/ownership.ts";

export interface AtomicWriteOptions {
  /** By default only the owner can read the file. */
  readonly mode?: number;
  /** Syncs the content before the rename, so that a power failure leaves the old or the new content. */
  readonly flush?: boolean;
  /** Other processes may write the same path, so the temporary name contains the process ID. */
  readonly isShared?: boolean;
  /** A server reads the file, so root gives it to the owner of its folder. */
  readonly keepsOwner?: boolean;
}

const partOf = (path: string, isShared: boolean): string =>
  isShared ? `${path}.${process.pid}.part` : `${path}.part`;

export function writeAtomicallySync(
  path: string,
  data: string | Uint8Array,
  { mode = 0o600, flush = false, isShared = false, keepsOwner = false }: AtomicWriteOptions = {},
): void {
  const part = partOf(path, isShared);
  fs.writeFileSync(part, data, { mode, flush });
  if (keepsOwner) keepOwner(part);
  fs.renameSync(part, path);
}

export async function writeAtomically(
  path: string,
  data: Parameters<typeof fs.promises.writeFile>[1],
  { mode = 0o600, flush = false, isShared = false }: Omit<AtomicWriteOptions, "keepsOwner"> = {},
): Promise<void> {
  const part = partOf(path, isShared);
  await fs.promises.writeFile(part, data, { mode, flush });
  await fs.promises.rename(part, path);
}
