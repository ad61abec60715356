/**
 * Backs up a running service. The journal only grows and is copied last, so it has every change
 * that the other copies missed, and the first start on the copy applies them.
 */
import {
  chmodSync,
  closeSync,
  copyFileSync,
  existsSync,
  fsyncSync,
  openSync,
  statSync,
} from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import type { Crypto } from "../../auth/index.ts";
import { messageOf } from "../../core/index.ts";
import type { TokenFault } from "../stored-token.ts";
import type { AccountRow } from "./account-row.ts";
import { AccountStore } from "./account-store.ts";
import { FILES, readServiceFolder } from "../setup/folder.ts";
import { syncDirectorySync, makeFoldersDurably } from "../../platform/files/durable-folders.ts";
import { hasCode } from "../../platform/os-error.ts";
import { isUnused, ownNames } from "../setup/unused-folder.ts";
import { NodeDisk } from "./node-disk.ts";

/** Copies a service's folder into a new one. Returns the errors of tokens that it had to skip. */
export function copyService(from: string, to: string, crypto: Crypto): readonly string[] {
  const root = resolve(from);
  const target = resolve(to);
  if (!isUnused(target)) throw new Error(`${target} is not empty`);
  const { store } = readServiceFolder(root, crypto).service;
  if (relative(root, store).startsWith("..")) {
    throw new Error(`the store is outside of ${root}: back it up on its own`);
  }
  const inStore = (name: string): string => relative(root, join(store, name));
  const first = [FILES.config, FILES.operator, FILES.creds, FILES.keys, inStore("index")];
  // Mails are left out because they contain live secrets. The hub gets its tokens from the service.
  const skipped: string[] = [];
  for (const name of [...first, inStore("accounts"), inStore("usage"), inStore("journal")]) {
    copy(join(root, name), join(target, name), name === inStore("accounts") ? skipped : null);
  }
  for (const dir of [join(target, inStore("")), target]) {
    if (existsSync(dir)) syncDirectorySync(dir);
  }
  return skipped;
}

/** With `skipped`, an entry of the folder that cannot be copied does not stop the others. */
function copy(from: string, to: string, skipped: string[] | null = null): void {
  const found = statSync(from, { throwIfNoEntry: false });
  if (found?.isDirectory() === true) {
    makeFoldersDurably(to, { keepsOwner: false });
    for (const name of ownNames(from)) {
      try {
        copy(join(from, name), join(to, name));
      } catch (error) {
        if (skipped === null) throw error;
        skipped.push(messageOf(error));
      }
    }
    syncDirectorySync(to);
    return;
  }
  // A `.part` file is still being written.
  if (found === undefined || from.endsWith(".part")) return;
  makeFoldersDurably(dirname(to), { keepsOwner: false });
  try {
    copyFileSync(from, to);
  } catch (error) {
    // The file was removed meanwhile, and the journal has that change.
    if (hasCode(error, "ENOENT")) return;
    throw error;
  }
  // Windows syncs only handles that may write, and a key file may be read-only.
  chmodSync(to, found.mode | 0o200);
  const fd = openSync(to, "r+");
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

export interface SavedAccount {
  readonly row: AccountRow;
  readonly token: { readonly jwt: string } | TokenFault;
}

/** The accounts of a backup. */
export async function* savedAccounts(dir: string, crypto: Crypto): AsyncGenerator<SavedAccount> {
  const { service } = readServiceFolder(dir, crypto);
  const disk = await NodeDisk.open(service.store);
  const store = await AccountStore.open({ disk, log: () => undefined });
  try {
    for (const row of store.rows()) {
      if (row.state === "deleted") continue;
      const token = await store.jwt(row.account).then(
        (jwt) => (jwt === null ? { fault: "the backup has no token for it" } : { jwt }),
        (error: unknown) => ({ fault: messageOf(error) }),
      );
      yield { row, token };
    }
  } finally {
    await store.close();
  }
}
