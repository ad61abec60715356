/** Moves the folders of spools and command queues to a new directory, and back if the start fails. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type LogLevel, messageOf } from "../../core/index.ts";
import { type NodeDisk, openNodeDisk } from "../../storage/node/index.ts";
import { makeFoldersDurably, removeDurably } from "../../platform/files/durable-folders.ts";
import { writeAtomicallySync } from "../../platform/files/atomic-write.ts";
import { querySystem } from "../../platform/system-query.ts";
import { moveFolder } from "./move-folder.ts";

const MAX_LOGGED_FOLDERS = 10;

export interface Remark {
  readonly level: LogLevel;
  readonly text: string;
}

export interface FolderMove {
  readonly kind: "spool" | "command queue";
  /** The two are equal if only the owner's name changes. */
  readonly from: string;
  readonly to: string;
  /** The file that names the folder's server, and its text after a change of that name. */
  readonly ownerFile: string;
  readonly newOwner?: string | undefined;
  /** What is logged after the move, or if the folder must stay. */
  readonly notice: string;
  leftBehind(obstacle: string): Remark[];
}

export interface MovesHost {
  /** Each function undoes some moves. A start that fails calls them when its stores are closed. */
  readonly folderMoves: (() => Promise<void>)[];
  log(level: LogLevel, label: string, text: string): void;
}

/** Call it before the stores are opened. It logs `remarks` too, and resolves with its own undo. */
export async function moveFolders(
  server: MovesHost,
  moves: readonly FolderMove[],
  remarks: readonly Remark[] = [],
): Promise<() => Promise<void>> {
  const returns: Transfer[] = [];
  const transfers = moves.map((move): Transfer => {
    const owner = ownerIn(move.from, move);
    return {
      ...move,
      owner: move.newOwner ?? owner,
      done: () => returns.push(reverseOf(move, owner)),
    };
  });
  log(server, [...remarks, ...(await transferAll(transfers))]);
  const undo = async () => log(server, await transferAll(returns.splice(0)));
  if (returns.length > 0) server.folderMoves.push(undo);
  return undo;
}

interface Transfer extends FolderMove {
  /** The text that the owner's file gets, or null for no file. */
  readonly owner: string | null;
  done?(): void;
}

const ownerIn = (folder: string, { ownerFile }: FolderMove): string | null =>
  querySystem(() => readFileSync(join(folder, ownerFile), "utf8"), null);

/** A start rewrites the owner's file, so the way back restores it. */
function reverseOf({ kind, from, to, ownerFile }: FolderMove, owner: string | null): Transfer {
  const failure = `Cannot restore the ${kind} in ${from} from ${dirname(to)}`;
  return {
    kind,
    from: to,
    to: from,
    ownerFile,
    owner,
    notice: `Restored the ${kind} in ${from}, because the start failed`,
    leftBehind: (obstacle) => [{ level: "error", text: `${failure}: ${obstacle}` }],
  };
}

async function transferAll(transfers: readonly Transfer[]): Promise<Remark[]> {
  const remarks: Remark[] = [];
  const locks = new Map<string, NodeDisk>();
  try {
    for (const one of transfers) {
      const obstacle = await transfer(one, locks).then(() => null, messageOf);
      if (obstacle === null) remarks.push({ level: "notice", text: one.notice });
      else remarks.push(...one.leftBehind(obstacle));
    }
  } finally {
    for (const disk of locks.values()) disk.close();
  }
  return remarks;
}

/** The owner is written first, so that a failure leaves the folder where it is. */
async function transfer(move: Transfer, locks: Map<string, NodeDisk>): Promise<void> {
  const { kind, from, to, owner } = move;
  // A running server locks the directory of its spools, but the folder of each queue.
  if (kind === "spool") {
    for (const directory of [dirname(from), dirname(to)])
      if (!locks.has(directory)) locks.set(directory, await openNodeDisk(directory));
  } else {
    (await openNodeDisk(from)).close();
    makeFoldersDurably(dirname(to));
  }
  if (owner !== ownerIn(from, move)) {
    const path = join(from, move.ownerFile);
    if (owner === null) removeDurably(path);
    else writeAtomicallySync(path, owner, { keepsOwner: true });
  }
  if (from !== to) await moveFolder(from, to);
  move.done?.();
}

/** Warnings come first, because only some lines are logged. */
function log(server: MovesHost, remarks: readonly Remark[]): void {
  const at = (...levels: string[]): Remark[] =>
    remarks.filter(({ level }) => levels.includes(level));
  const shown = [...at("error", "warn"), ...at("notice")];
  for (const { level, text } of [...at("debug"), ...shown.slice(0, MAX_LOGGED_FOLDERS)])
    server.log(level, "", text);
  const [next, ...rest] = shown.slice(MAX_LOGGED_FOLDERS);
  if (next !== undefined)
    server.log(next.level, "", `${rest.length + 1} more spools were moved or left`);
}
