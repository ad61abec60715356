/** The file in `store_dir` with the revocations that were pushed to a server. See docs/internals/formats.md. */
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { RevocationFile, RevocationsByAccount } from "../../auth/index.ts";
import { savesRevocations } from "../../config/frond-settings.ts";
import type { Options } from "../../config/index.ts";
import { json, messageOf } from "../../core/index.ts";
import { writeAtomicallySync } from "../../platform/files/atomic-write.ts";
import { makeFoldersDurably } from "../../platform/files/durable-folders.ts";
import { readOptionalFile } from "../../platform/files/optional-file.ts";

export const REVOCATION_FILE = "saved-revocations.json";
export const REVOCATION_REMEDY =
  'Restore the file. Or remove it, start the server, and send the revocations again with "frond fleet revoke FOLDER" at the office';
const VERSION = 1;
/** A declared map would take `null` for an empty one, and so hide damage. */
const CONTENT = json.struct("revocations", { version: json.int, accounts: json.any });

/** `options` returns the current options. */
export function revocationFile(options: () => Options): RevocationFile {
  const pathOf = (): string => resolve(options().storeDir ?? "", REVOCATION_FILE);
  return {
    savesPushes: () => savesRevocations(options()),
    read() {
      const path = pathOf();
      // A server without the setting may have a `store_dir` that it never uses, and cannot search.
      if (!savesRevocations(options()) && (options().storeDir === null || !existsSync(path)))
        return null;
      try {
        const text = readOptionalFile(path);
        return text === null ? null : parseRevocations(text);
      } catch (cause) {
        throw new Error(`cannot read ${path}: ${messageOf(cause)}. ${REVOCATION_REMEDY}`, {
          cause,
        });
      }
    },
    write(accounts) {
      const path = pathOf();
      try {
        makeFoldersDurably(dirname(path));
        writeAtomicallySync(path, revocationsText(accounts), { keepsOwner: true });
      } catch (cause) {
        throw new Error(`cannot write ${path}: ${messageOf(cause)}`, { cause });
      }
    },
  };
}

export function revocationsText(accounts: RevocationsByAccount): string {
  const entries = [...accounts].map(([key, users]) => [key, Object.fromEntries(users)] as const);
  return `${JSON.stringify({ version: VERSION, accounts: Object.fromEntries(entries) })}\n`;
}

/** Throws the reason why the text is damaged. */
export function parseRevocations(text: string): RevocationsByAccount {
  const read = json.readStruct(text.trim(), CONTENT);
  if (!read.ok) throw new Error(read.error);
  if (read.value.version !== VERSION) throw new Error(`its version is not ${VERSION}`);
  return mapOf(read.value.accounts, '"accounts"', (users, account) =>
    mapOf(users, `the entry of ${account}`, (date, user) => {
      if (typeof date !== "number") throw new Error(`the date of ${user} is not a number`);
      return date;
    }),
  );
}

function mapOf<T>(
  value: unknown,
  what: string,
  read: (member: unknown, key: string) => T,
): Map<string, T> {
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw new Error(`${what} is not an object`);
  return new Map(Object.entries(value).map(([key, member]) => [key, read(member, key)]));
}
