/**
 * The first step of `planFolders`. It finds the spools that an edit has left under another name or in
 * another directory: a new or removed `store_dir` or `dir`, another working directory, or `store: memory`.
 */
import { friendlyBytes, messageOf, quoteText } from "../../../core/index.ts";
import { type FolderEntry, isSameLink, isSameServer } from "../../../spool/index.ts";
import { isItemFault } from "../../../storage/index.ts";
import { hasFormerName, isForeign, isPackaged, mayMove } from "./ownership.ts";
import type { FolderReader, History, Move, Owned, Site, Warn } from "./site.ts";

export function findMoves(site: Site): (Move | Warn)[] {
  const { history, directories, reader } = site;
  if (history === undefined) return [];
  const actions: (Move | Warn)[] = [];
  /** By directory, the folders that move there. */
  const arrivals = new Map(directories.map((directory): [string, Owned[]] => [directory, []]));
  for (const directory of new Set([...directories, ...history.directories.keys()])) {
    try {
      if (directories.includes(directory)) {
        actions.push(...findRenamed(reader, history, directory));
        continue;
      }
      const isRecorded = Boolean(history.directories.get(directory));
      for (const { path, fault } of isRecorded ? unreadIn(reader, directory) : []) {
        const text = `${path} may hold spooled messages, but cannot be read (${messageOf(fault)})`;
        actions.push({ kind: "warn", level: "warn", text });
      }
      for (const found of ownedIn(reader, directory))
        actions.push(...judge(site, history, found, arrivals));
    } catch (error) {
      const text = `Cannot look for spools in ${directory}: ${messageOf(error)}`;
      actions.push({ kind: "warn", level: "debug", text });
    }
  }
  return actions;
}

/** An empty spool needs no new name, because it stops no start. */
function findRenamed(reader: FolderReader, { identity }: History, directory: string): Move[] {
  const mayHaveMessages = (found: Owned): boolean => {
    try {
      return reader.backlogOf(found).count > 0;
    } catch {
      return true;
    }
  };
  return (isPackaged(identity) ? ownedIn(reader, directory) : [])
    .filter((found) => hasFormerName(identity, found.owner) && mayHaveMessages(found))
    .map((found) => ({ kind: "move", found, target: directory, server: identity.name }));
}

/** Decides about one folder of an earlier directory. The first rule that applies is the answer. */
function judge(
  { configured, devices, reader }: Site,
  { identity: me, directories }: History,
  found: Owned,
  arrivals: ReadonlyMap<string, Owned[]>,
): (Move | Warn)[] {
  const { directory, owner } = found;
  const wanted =
    configured.find((one) => !one.isTemplate && isSameLink(one.owner, owner)) ??
    devices?.forOwner(owner) ??
    null;
  const mayBeOurs = wanted !== null && (owner.server === "" || me.name === "");
  const isRelated = configured[0] !== undefined && isSameServer(configured[0].owner, owner);
  if (!isRelated && !mayBeOurs && !hasFormerName(me, owner)) return [];
  const leave = (obstacle: string, advice?: string): Warn[] =>
    leftBehind(reader, found, obstacle, advice);
  const use = directories.get(directory) ?? null;
  const isOurs = wanted !== null && mayMove(me, owner, directory, wanted.directory, use);
  if (!isOurs && isForeign(me.name, owner)) {
    const whose = `it belongs to the server ${quoteText(owner.server)}`;
    // With a shared file, the other server's backlog is no fault of this one.
    const level = me.source === "file" || me.name === "" ? "warn" : "notice";
    return leave(whose, "Only a server with that name sends them").map((one) => ({
      ...one,
      level,
    }));
  }
  if (wanted === null) return leave("no configured link has its address and login");
  if (wanted.directory === "") return leave("its link now has store: memory");
  if (!isOurs) return leave("it has no server_name, so another server may have written it");
  const target = reader.locate(wanted.directory);
  // The old folder may be the original of a copy, and its messages would then be sent twice.
  const isRival = (other: FolderEntry): boolean =>
    other.folder === found.folder || (other.owner !== null && isSameLink(other.owner, owner));
  const rival = reader.foldersIn(target).find(isRival) ?? arrivals.get(target)?.find(isRival);
  if (rival) return leave(`its link already has ${reader.pathOf(target, rival.folder)}`);
  arrivals.get(target)?.push(found);
  const server = isForeign(me.name, owner) ? me.name : owner.server;
  return [{ kind: "move", found, target, server }];
}

/** The warning for a folder that stays where it is. An empty one gets none. */
export function leftBehind(
  reader: FolderReader,
  found: Owned,
  obstacle: string,
  advice = `Set the spool's dir to ${found.directory} to send them, or delete the folder`,
): Warn[] {
  let content: string;
  try {
    const { count, bytes } = reader.backlogOf(found);
    if (count === 0) return [];
    content = `holds ${count} messages (${friendlyBytes(bytes)}) that are not sent`;
  } catch (error) {
    content = `cannot be read (${messageOf(error)}) and is not used`;
  }
  const path = reader.pathOf(found.directory, found.folder);
  const text = `The spool in ${path} ${content}: ${obstacle}. ${advice}`;
  return [{ kind: "warn", level: "warn", text }];
}

/** What an I/O error or an exception hides in a directory: the directory itself, or some folders. */
export function unreadIn(
  reader: FolderReader,
  directory: string,
): { path: string; fault: unknown }[] {
  try {
    return reader
      .foldersIn(directory)
      .flatMap(({ folder, fault }) =>
        fault ? { path: reader.pathOf(directory, folder), fault } : [],
      );
  } catch (fault) {
    if (!isItemFault(fault)) throw fault;
    return [{ path: directory, fault }];
  }
}

function ownedIn(reader: FolderReader, directory: string): Owned[] {
  return reader
    .foldersIn(directory)
    .flatMap(({ folder, owner }) => (owner === null ? [] : { directory, folder, owner }));
}
