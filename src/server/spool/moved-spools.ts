/** Carries out the moves of `planFolders`, before the directories are locked. */
import { join } from "node:path";
import type { FolderReader, Move } from "../../runtime/spool/folders/site.ts";
import { findMoves, leftBehind } from "../../runtime/spool/folders/moves.ts";
import { planFolders } from "../../runtime/spool/folders/plan.ts";
import { survey } from "./survey.ts";
import { quoteText } from "../../core/index.ts";
import { OWNER_FILE, ownerBytes } from "../../spool/index.ts";
import { textOf } from "../../storage/index.ts";
import type { SpoolServer } from "../../runtime/spool/slot.ts";
import type { SpoolsOptions, WantedSpool } from "../../runtime/spool/wanted.ts";
import { querySystem } from "../../platform/system-query.ts";
import { type FolderMove, moveFolders, type MovesHost } from "./folder-moves.ts";
import { Ownership } from "./ownership.ts";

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
  const identity = new Ownership(options, configFile, process.env["FROND_DEFAULT_NAME"]);
  const site = survey(identity, wanted, server.engine.options.systemAccount);
  // The whole plan reads the folder of every device, so only a start that has moves asks for it.
  const early = findMoves(site);
  const actions = early.some(({ kind }) => kind === "move")
    ? querySystem(() => planFolders(site), [])
    : [];
  const moves = actions.flatMap((one) => (one.kind === "move" ? moveFor(site.reader, one) : []));
  const warnings = early.filter((one) => one.kind === "warn");
  return moveFolders(server, moves, warnings);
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

function moveFor(reader: FolderReader, { found, target, server }: Move): FolderMove {
  const { directory, folder, owner } = found;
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
    leftBehind: (obstacle) => leftBehind(reader, found, obstacle),
  };
}
