/** Moves a folder, also to another file system. After a crash, one whole copy exists. */
import { copyFile, mkdir, readdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { keepOwner } from "../../storage/node/ownership.ts";
import { syncDirectory, syncFile } from "../../platform/files/durable-folders.ts";

export async function moveFolder(from: string, to: string): Promise<void> {
  try {
    await rename(from, to);
    return await syncDirectory(dirname(to));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EXDEV") throw error;
  }
  const partial = `${to}.partial`;
  await rm(partial, { recursive: true, force: true });
  try {
    await copyFolder(from, partial);
    await rename(partial, to);
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
  await syncDirectory(dirname(to));
  // An original that remains, as on a read-only card, is reported at the next start.
  await rm(from, { recursive: true }).catch(() => {});
}

async function copyFolder(from: string, to: string): Promise<void> {
  await mkdir(to, { mode: 0o700 });
  keepOwner(to);
  for (const entry of await readdir(from, { withFileTypes: true })) {
    const [source, copy] = [join(from, entry.name), join(to, entry.name)];
    if (entry.isDirectory()) await copyFolder(source, copy);
    // A socket is the lock of a server that has crashed.
    else if (!entry.isSocket()) {
      await copyFile(source, copy);
      keepOwner(copy);
      await syncFile(copy);
    }
  }
  await syncDirectory(to);
}
