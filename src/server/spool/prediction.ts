/** Says what a start would do with the spools. It takes no lock and writes nothing. */
import { accessSync, constants, existsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Action, Move, Site } from "../../runtime/spool/folders/site.ts";
import { unreadIn } from "../../runtime/spool/folders/moves.ts";
import { planFolders } from "../../runtime/spool/folders/plan.ts";
import { Ownership } from "./ownership.ts";
import { survey } from "./survey.ts";
import type { Options } from "../../config/index.ts";
import { messageOf, quoteText } from "../../core/index.ts";
import { isItemFault } from "../../storage/index.ts";
import { wantedSpools } from "../../runtime/spool/wanted.ts";

export interface SpoolPrediction {
  /** Why a start by this user would fail, or null. A directory that is in use is not noticed. */
  readonly failure: string | null;
  /** The spools that a start would go on without, if there are any. */
  readonly faults?: readonly string[];
  /** The folders that a start would move or rename, and those of servers that share the file. */
  readonly notices: readonly string[];
  /** The backlogs that would stay unsent. */
  readonly warnings: readonly string[];
}

/**
 * `options` must have the name that the server would get, and `configFile` is an absolute path or
 * "". `defaultName` is the `FROND_DEFAULT_NAME` of the process that would start.
 */
export function predictSpoolStart(
  options: Options,
  configFile: string,
  defaultName = process.env["FROND_DEFAULT_NAME"],
): SpoolPrediction {
  const wanted = wantedSpools(options, options.leafnodes.remotes);
  const systemAccount = options.noSystemAccount ? "" : (options.systemAccount ?? "$SYS");
  const failed = (cause: string): SpoolPrediction => ({
    failure: `Can't open the spool: ${cause}`,
    notices: [],
    warnings: [],
  });
  try {
    const site = survey(new Ownership(options, configFile, defaultName), wanted, systemAccount);
    for (const directory of site.directories) checkDirectory(directory);
    const actions = planFolders(site);
    const refusal = actions.find((one) => one.kind === "refuse");
    if (refusal !== undefined) return failed(refusal.reason);
    const faults = readSpools(site, actions);
    const texts = (level: string): string[] =>
      actions.flatMap((one) => (one.kind === "warn" && one.level === level ? one.text : []));
    const moves = actions.filter((one) => one.kind === "move");
    const notices = [...moves.map(describe), ...texts("notice")];
    return {
      failure: null,
      notices,
      warnings: texts("warn"),
      ...(faults.length > 0 && { faults }),
    };
  } catch (error) {
    return failed(messageOf(error));
  }
}

function describe({ found: { directory, folder, owner }, target }: Move): string {
  const path = join(directory, folder);
  if (directory !== target) return `The next start moves the spool in ${path} to ${target}`;
  return `The spool in ${path} has the former name ${quoteText(owner.server)}; the next start keeps it`;
}

/** Throws unless the directory exists or can be created. */
function checkDirectory(directory: string): void {
  let existing = directory;
  while (!existsSync(existing) && dirname(existing) !== existing) existing = dirname(existing);
  if (!statSync(existing).isDirectory()) throw new Error(`${existing} is not a directory`);
  try {
    accessSync(existing, constants.W_OK | constants.X_OK);
  } catch (error) {
    // A spool on a read-only disk still opens.
    if (existing !== directory || (error as NodeJS.ErrnoException).code !== "EROFS") throw error;
  }
}

/** Returns a text for each spool with an item fault. Throws if one is forbidden, or has a newer format. */
function readSpools({ directories, reader }: Site, actions: readonly Action[]): string[] {
  const faults = directories.flatMap((directory) => unreadIn(reader, directory));
  for (const found of actions.flatMap((one) => (one.kind === "open" && one.found) || [])) {
    try {
      if (found.fault === undefined) reader.backlogOf(found);
    } catch (fault) {
      if (!isItemFault(fault)) throw fault;
      faults.push({ path: join(found.directory, found.folder), fault });
    }
  }
  const effect = "The server will start without its messages, and keep new ones only in memory";
  return faults.map(({ path, fault }) => `${path} cannot be read (${messageOf(fault)}). ${effect}`);
}
