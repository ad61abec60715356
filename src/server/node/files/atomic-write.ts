/** Replaces a file by writing `<path>.part` and renaming it, so that readers never see a part of it. */
import fs from "node:fs";

export interface AtomicWriteOptions {
  /** By default only the owner can read the file. */
  readonly mode?: number;
  /** Syncs the content before the rename, so that a power failure leaves the old or the new content. */
  readonly flush?: boolean;
  /** Other processes may write the same path, so the temporary name contains the process ID. */
  readonly isShared?: boolean;
}

const partOf = (path: string, isShared: boolean): string =>
  isShared ? `${path}.${process.pid}.part` : `${path}.part`;

export function writeAtomicallySync(
  path: string,
  data: string | Uint8Array,
  { mode = 0o600, flush = false, isShared = false }: AtomicWriteOptions = {},
): void {
  const part = partOf(path, isShared);
  fs.writeFileSync(part, data, { mode, flush });
  fs.renameSync(part, path);
}

export async function writeAtomically(
  path: string,
  data: Parameters<typeof fs.promises.writeFile>[1],
  { mode = 0o600, flush = false, isShared = false }: AtomicWriteOptions = {},
): Promise<void> {
  const part = partOf(path, isShared);
  await fs.promises.writeFile(part, data, { mode, flush });
  await fs.promises.rename(part, path);
}
