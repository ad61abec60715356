/**
 * Compares the revocations that a hub has saved with those of a new `accounts.conf`. The hub keeps the
 * ones that the archive lacks, unless the installation is forced, which undoes revocations.
 */
import { join } from "node:path";
import type { Revocations, RevocationsByAccount } from "../../../auth/index.ts";
import { messageOf, printable } from "../../../core/index.ts";
import type { GuardedFolder } from "../../../server/node/files/guarded-folder.ts";
import {
  parseRevocations,
  REVOCATION_FILE,
  REVOCATION_REMEDY,
  revocationsText,
} from "../../../server/node/files/revocation-file.ts";
import { hasCode } from "../../../server/node/os-error.ts";
import type { Layout } from "./layout.ts";
import type { InstallPlan } from "./plan.ts";
import { ACCOUNTS, accountsIn, covers, revokeCommand } from "./revocations.ts";

const KEPT =
  "The hub keeps saved revocations that this archive lacks. A hub with an empty disk would lack them too. If this is the office's newest archive, run this there:";
const REMOVED =
  "--force has removed saved revocations that this archive lacks, so these logins work again, at the latest after a restart. To revoke them again, run this at the office:";

export class SavedRevocationsChange {
  /** They hold once the installation has succeeded. */
  readonly warnings: string[] = [];
  #change: { folder: GuardedFolder; before: string; after: string } | null = null;
  #isWritten = false;

  /** It only reads. An older archive's `accounts.conf` is not installed, and so removes nothing. */
  constructor(layout: Layout, { fleet, files, after }: InstallPlan, isForced: boolean) {
    const [accounts, storeDir] = [files.get(ACCOUNTS), after.loaded?.options.storeDir];
    if (accounts === undefined || typeof storeDir !== "string") return;
    const folder = layout.dataFolder(storeDir);
    let saved: RevocationsByAccount;
    try {
      const content = folder.read(REVOCATION_FILE);
      if (content === null) return;
      saved = parseRevocations(content.toString());
    } catch (error) {
      const text = `Cannot read ${join(layout.resolve(storeDir), REVOCATION_FILE)}: ${messageOf(error)}`;
      // The data folder may belong to a container's user, whose server can read it.
      if (!(error instanceof Error && "syscall" in error))
        this.warnings.push(printable(`${text}. ${REVOCATION_REMEDY}`));
      else if (isForced && !hasCode(error, "ENOTDIR"))
        this.warnings.push(printable(`${text}. If the hub has saved revocations, they stay`));
      return;
    }
    const { shared, commands } = compare(saved, accounts, fleet);
    if (commands.length === 0) return;
    const lines = [...commands, `frond fleet revoke ${printable(fleet)}`];
    this.warnings.push(isForced ? REMOVED : KEPT, ...lines.map((line) => `  ${line}`));
    if (isForced)
      this.#change = { folder, before: revocationsText(saved), after: revocationsText(shared) };
  }

  /** The file stays even if it is empty, because a running server ignores a missing one. */
  apply(): void {
    this.#change?.folder.write(REVOCATION_FILE, this.#change.after);
    this.#isWritten = true;
  }

  undo(): void {
    if (this.#isWritten) this.#change?.folder.write(REVOCATION_FILE, this.#change.before);
  }
}

/** The saved revocations that `accounts.conf` has too, and the commands that add the others to the key store. */
function compare(
  saved: RevocationsByAccount,
  text: string,
  fleet: string,
): { shared: RevocationsByAccount; commands: string[] } {
  const accounts = accountsIn(text);
  const [shared, commands] = [new Map<string, Revocations>(), [] as string[]];
  for (const [key, users] of saved) {
    const [account, kept] = [accounts.get(key), new Map<string, number>()];
    for (const [user, date] of users)
      // An account that is gone admits nobody, and may return with a later archive.
      if (account === undefined || covers(account.revocations, user, date)) kept.set(user, date);
      else commands.push(revokeCommand(fleet, account.name, user, date));
    if (kept.size > 0) shared.set(key, kept);
  }
  return { shared, commands };
}
