/**
 * Decides which folder is each spool's. `planFolders` changes nothing: the start and a reload
 * (`SpoolStore.plan`) carry out its actions, and the doctor reports them.
 */
import { quoteText } from "../../../core/index.ts";
import { assign, type FolderEntry, isSameServer, type SpoolOwner } from "../../../spool/index.ts";
import { succeeds } from "../../../storage/index.ts";
import type { WantedSpool } from "../wanted.ts";
import { chooseFolders, ownedOf } from "./choice.ts";
import { findMoves } from "./moves.ts";
import { isForeign } from "./ownership.ts";
import type { Action, Found, Leave, Move, Open, OpenFolder, Site } from "./site.ts";

export const IN_MEMORY: FolderEntry = { folder: "memory", owner: null };

/** By directory in use, the folders that no spool has open. */
type Folders = ReadonlyMap<string, readonly Found[]>;

/**
 * The steps, in their order:
 * 1. A start moves its own folders here from earlier directories, and warns about the rest (`findMoves`).
 * 2. Each device that has a folder or an open spool gets a spool from its template.
 * 3. An open spool is kept for the wanted one that `assign` pairs it with. If its directory has
 *    changed, it is replaced, and a backlog in it refuses the reload.
 * 4. The backlog of a server with another name refuses the directory.
 * 5. Every other wanted spool opens a folder (`chooseFolders`), and the folders that remain are left.
 *
 * A refused plan has no other actions than the warnings of step 1. It throws if a folder is
 * forbidden or has a newer format, or if the backlog of step 4 cannot be read.
 */
export function planFolders<O extends OpenFolder>(site: Site<O>): Action<O>[] {
  const { configured, open = [] } = site;
  const early = findMoves(site);
  const actions: Action<O>[] = [...early];
  const refuse = (reason: string): Action<O>[] => [
    ...early.filter(({ kind }) => kind === "warn"),
    { kind: "refuse", reason },
  ];
  const moves = early.filter((one) => one.kind === "move");
  const folders: Folders = new Map(site.directories.map((at) => [at, afterMoves(site, at, moves)]));
  const directoryOf = locator(site);
  const wanted = [
    ...configured.filter((one) => !one.isTemplate),
    ...knownDevices(site, folders, directoryOf),
  ];
  const within = (directory: string, spools: Iterable<WantedSpool>): WantedSpool[] =>
    [...spools].filter((one) => directoryOf(one) === directory);

  // A remote that returns must get its own folder, not the open spool of a remote that leaves.
  const returning = (open.length === 0 ? [] : [...folders]).flatMap(([directory, found]) =>
    [...assign(within(directory, wanted), ownedOf(found)).values()].map(({ owner }) => ({
      owner,
      spool: null,
    })),
  );
  const claims = open.map((spool) => ({ owner: spool.owner, spool, isOpen: true }));
  const missing = new Set(wanted);
  const mustWork = new Set<WantedSpool>();
  for (const [one, { spool }] of assign(wanted, [...claims, ...returning])) {
    if (spool === null) continue;
    if (spool.directory === directoryOf(one)) {
      actions.push({ kind: "keep", wanted: one, open: spool });
      missing.delete(one);
    } else if (spool.count > 0) return refuse(cannotMove(site, spool));
    else if (!spool.hasFailed) mustWork.add(one);
  }

  const opening = (one: WantedSpool, entry: FolderEntry, found: Found | null): Open => {
    const directory = directoryOf(one);
    return { kind: "open", wanted: one, directory, entry, found, mustWork: mustWork.has(one) };
  };
  for (const one of within("", missing)) actions.push(opening(one, IN_MEMORY, null));
  for (const [directory, found] of folders) {
    const here = within(directory, missing);
    // A reload examines only the directories in which it opens a spool.
    const own = (here[0] ?? within(directory, open.length === 0 ? configured : [])[0])?.owner;
    if (own === undefined) continue;
    const refusal = site.sharesSpools === true ? null : foreignBacklog(site, found, own.server);
    if (refusal !== null) return refuse(refusal);
    const inUse = new Set(open.flatMap((one) => (one.directory === directory ? one.folder : [])));
    const chosen = chooseFolders(here, found, (folder) => inUse.has(folder));
    const unused = new Map(found.map((one) => [one.folder, one]));
    for (const one of here) {
      const entry = chosen.get(one) as FolderEntry;
      actions.push(opening(one, entry, unused.get(entry.folder) ?? null));
      unused.delete(entry.folder);
    }
    for (const one of unused.values()) actions.push(leave(site, one, own));
  }
  return actions;
}

/** Thousands of devices share the spelling of their template's directory. */
function locator({ reader }: Site): (wanted: WantedSpool) => string {
  const located = new Map([["", ""]]);
  return ({ directory }) => {
    if (!located.has(directory)) located.set(directory, reader.locate(directory));
    return located.get(directory) as string;
  };
}

/** A directory that cannot be listed has no folders. Its spools then open on stand-ins. */
function afterMoves({ reader }: Site, directory: string, moves: readonly Move[]): Found[] {
  let listed: readonly FolderEntry[] = [];
  succeeds(() => (listed = reader.foldersIn(directory)));
  const folders = new Map(
    listed.map((one): [string, Found] => [one.folder, { ...one, directory }]),
  );
  for (const { found, target, server } of moves)
    if (target === directory)
      folders.set(found.folder, { ...found, owner: { ...found.owner, server } });
  return [...folders.values()].sort((a, b) => (a.folder < b.folder ? -1 : 1));
}

/** A folder can serve only a device whose template has the folder's directory. */
function knownDevices(
  { configured, devices, open = [], replaced = [] }: Site,
  folders: Folders,
  directoryOf: (wanted: WantedSpool) => string,
): WantedSpool[] {
  if (devices === null) return [];
  const keyOf = ({ account, peers }: SpoolOwner): string => JSON.stringify([account, ...peers]);
  const keys = new Set(configured.flatMap((one) => (one.isTemplate ? [] : keyOf(one.owner))));
  const wanted: WantedSpool[] = [];
  const add = (owner: SpoolOwner | undefined, directory?: string): void => {
    if (owner === undefined || keys.has(keyOf(owner))) return;
    const device = devices.forOwner(owner);
    if (device === null || (directory !== undefined && directory !== directoryOf(device))) return;
    keys.add(keyOf(owner));
    wanted.push(device);
  };
  for (const { owner } of open) add(owner);
  for (const [directory, found] of folders)
    for (const { folder, owner } of found) add(owner ?? devices.ownerOf?.(folder), directory);
  for (const owner of replaced) add(owner);
  return wanted;
}

function cannotMove({ reader }: Site, { directory, folder, label, count }: OpenFolder): string {
  const path = directory === "" ? "memory" : reader.pathOf(directory, folder);
  return `${label} holds ${count} messages in ${path}; its store and dir can change only while it is empty`;
}

/** The refusal for the first folder that holds the messages of a server with another name, or null. */
function foreignBacklog({ reader }: Site, folders: readonly Found[], name: string): string | null {
  for (const found of folders) {
    const { directory, folder, owner } = found;
    if (owner === null || !isForeign(name, owner)) continue;
    // A clone of a device image has the empty spools of its original.
    const { count } = reader.backlogOf(found);
    if (count === 0) continue;
    const whose = `belongs to another server, ${quoteText(owner.server)}`;
    const advice = `use that server_name or another dir, or run "frond spool purge" on that folder`;
    return `${reader.pathOf(directory, folder)} ${whose}, and holds ${count} messages; ${advice}`;
  }
  return null;
}

/** `own` is the owner of any spool of this server. */
function leave({ reader }: Site, found: Found, own: SpoolOwner): Leave {
  const { directory, folder, owner, fault } = found;
  const isOurs = owner !== null && isSameServer(own, owner);
  const state = fault ? `cannot be read (${fault.message})` : "belongs to no configured link";
  const why = isOurs || owner === null ? "" : ", and another configuration may have written it";
  const text = `The spool in ${reader.pathOf(directory, folder)} ${state}${why}; it stays on the disk`;
  const isOrphan = isOurs && !owner.removed && owner.kind === "remote";
  return { kind: "leave", found, text, isOrphan };
}
