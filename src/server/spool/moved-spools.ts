/** Moves and renames the spools that a survey has found. */
import { join } from "node:path";
import { quoteText } from "../../core/index.ts";
import { OWNER_FILE, ownerBytes } from "../../spool/index.ts";
import { textOf } from "../../storage/index.ts";
import type { SpoolServer } from "../../runtime/spool/slot.ts";
import type { SpoolsOptions, WantedSpool } from "../../runtime/spool/wanted.ts";
import { querySystem } from "../../platform/system-query.ts";
import { type FolderMove, moveFolders, type MovesHost } from "./folder-moves.ts";
import { Ownership } from "./ownership.ts";
import { type Change, leftBehind, Survey } from "./survey.ts";

/**
 * Call it before the spools are opened. It resolves with a function that restores the folders,
 * which needs the spools to be closed.
 */
export async function adoptMovedSpools(
  server: SpoolServer & MovesHost,
  options: SpoolsOptions,
  wanted: readonly WantedSpool[],
  configFile: string,
): Promise<() => Promise<void>> {
  const { systemAccount } = server.engine.options;
  const defaultName = process.env["FROND_DEFAULT_NAME"];
  const survey = new Survey({ options, wanted, systemAccount, configFile, defaultName });
  const willFail = survey.changes.length > 0 && querySystem(() => survey.refusal() !== null, true);
  return moveFolders(server, willFail ? [] : survey.changes.map(moveFor), survey.remarks);
}

/** Call it when the spools are open, so that a later start knows where to search. */
export function rememberSpools(
  options: SpoolsOptions,
  wanted: readonly WantedSpool[],
  configFile: string,
): void {
  const ownership = new Ownership(options, configFile, process.env["FROND_DEFAULT_NAME"]);
  for (const directory of new Set(wanted.flatMap((one) => one.directory || [])))
    ownership.remember(directory);
}

function moveFor(change: Change): FolderMove {
  const { directory, folder, owner, target, server } = change;
  const [from, to] = [join(directory, folder), join(target, folder)];
  return {
    kind: "spool",
    from,
    to,
    ownerFile: OWNER_FILE,
    newOwner: server === owner.server ? undefined : textOf(ownerBytes({ ...owner, server })),
    notice:
      from === to
        ? `The server has been renamed from ${quoteText(owner.server)}, and keeps the spool in ${to}`
        : `Moved the spool for ${owner.peers[0]} from ${from} to ${to}`,
    leftBehind: (obstacle) => leftBehind(change, obstacle),
  };
}
