/**
 * Compares the revocations that a hub has saved with those of a new `accounts.conf`. The hub keeps the
 * ones that the archive lacks, unless the installation is forced and the archive is newer than they are.
 */
import { join } from "node:path";
import type { Revocations, RevocationsByAccount } from "../../../auth/index.ts";
import { messageOf, printable } from "../../../core/index.ts";
import type { GuardedFolder } from "../../../platform/files/guarded-folder.ts";
import {
  parseRevocations,
  REVOCATION_FILE,
  REVOCATION_REMEDY,
  revocationsText,
} from "../../../server/accounts/revocation-file.ts";
import { hasCode } from "../../../platform/os-error.ts";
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
  constructor(layout: Layout, { fleet, packed, files, after }: InstallPlan, isForced: boolean) {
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
    // An archive from before a revocation cannot be meant to undo it, so `--force` has another cause.
    const removes = (date: number): boolean => isForced && date * 1000 <= packed;
    const { remaining, kept, removed } = compare(saved, accounts, fleet, removes);
    this.#warn(KEPT, kept, fleet);
    this.#warn(REMOVED, removed, fleet);
    if (removed.length > 0)
      this.#change = { folder, before: revocationsText(saved), after: revocationsText(remaining) };
  }

  /** The file stays even if it is empty, because a running server ignores a missing one. */
  apply(): void {
    this.#change?.folder.write(REVOCATION_FILE, this.#change.after);
    this.#isWritten = true;
  }

  undo(): void {
    if (this.#isWritten) this.#change?.folder.write(REVOCATION_FILE, this.#change.before);
  }

  #warn(heading: string, commands: readonly string[], fleet: string): void {
    const lines = [...commands, `frond fleet revoke ${printable(fleet)}`];
    if (commands.length > 0) this.warnings.push(heading, ...lines.map((line) => `  ${line}`));
  }
}

/** The saved revocations that remain. `kept` and `removed` have a command for each one that `accounts.conf` lacks. */
function compare(
  saved: RevocationsByAccount,
  text: string,
  fleet: string,
  removes: (date: number) => boolean,
): { remaining: RevocationsByAccount; kept: string[]; removed: string[] } {
  const accounts = accountsIn(text);
  const remaining = new Map<string, Revocations>();
  const [kept, removed]: [string[], string[]] = [[], []];
  for (const [key, users] of saved) {
    const [account, own] = [accounts.get(key), new Map(users)];
    for (const [user, date] of users) {
      // An account that is gone admits nobody, and may return with a later archive.
      if (account === undefined || covers(account.revocations, user, date)) continue;
      (removes(date) ? removed : kept).push(revokeCommand(fleet, account.name, user, date));
      if (removes(date)) own.delete(user);
    }
    if (own.size > 0) remaining.set(key, own);
  }
  return { remaining, kept, removed };
}
