/** Moves and renames the spools that a survey has found, and undoes that if the start fails. */
import { join } from "node:path";
import { messageOf, quoteText } from "../../../core/index.ts";
import { type SpoolOwner, writeOwner } from "../../../spool/index.ts";
import { runSteps } from "../../../storage/index.ts";
import { type NodeDisk, nodeHost, openNodeDisk } from "../../../storage/node/index.ts";
import type { SpoolServer } from "../../../leaf/spool/slot.ts";
import type { SpoolsOptions, WantedSpool } from "../../../leaf/spool/wanted.ts";
import { querySystem } from "../system-query.ts";
import { moveFolder } from "./move-folder.ts";
import { Ownership } from "./ownership.ts";
import { type Change, leftBehind, type Remark, Survey } from "./survey.ts";

const MAX_LOGGED_FOLDERS = 10;

/**
 * Call it before the spools are opened. It resolves with a function that restores the folders,
 * which needs the spools to be closed.
 */
export async function adoptMovedSpools(
  server: SpoolServer,
  options: SpoolsOptions,
  wanted: readonly WantedSpool[],
  configFile: string,
): Promise<() => Promise<void>> {
  const { systemAccount } = server.engine.options;
  const defaultName = process.env["FROND_DEFAULT_NAME"];
  const survey = new Survey({ options, wanted, systemAccount, configFile, defaultName });
  const willFail = survey.changes.length > 0 && querySystem(() => survey.refusal() !== null, true);
  const remarks = [...survey.remarks];
  const done: Change[] = [];
  await withLocks(async (lock) => {
    for (const change of willFail ? [] : survey.changes) {
      const { directory, target, owner } = change;
      try {
        await transfer(lock, change, directory, target, { ...owner, server: change.server });
        done.push(change);
        remarks.push({ level: "notice", text: describeChange(change) });
      } catch (error) {
        remarks.push(...leftBehind(change, messageOf(error)));
      }
    }
  });
  log(server, remarks);
  return async () => log(server, await undo(done.splice(0)));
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

function describeChange({ directory, folder, owner, target }: Change): string {
  const [from, to] = [join(directory, folder), join(target, folder)];
  if (from !== to) return `Moved the spool for ${owner.peers[0]} from ${from} to ${to}`;
  return `The server has been renamed from ${quoteText(owner.server)}, and keeps the spool in ${to}`;
}

async function undo(changes: readonly Change[]): Promise<Remark[]> {
  const remarks: Remark[] = [];
  await withLocks(async (lock) => {
    for (const change of changes) {
      const { directory, folder, owner, target } = change;
      const path = join(directory, folder);
      try {
        await transfer(lock, change, target, directory, owner);
        remarks.push({
          level: "notice",
          text: `Restored the spool in ${path}, because the start failed`,
        });
      } catch (error) {
        const text = `Cannot restore the spool in ${path} from ${target}: ${messageOf(error)}`;
        remarks.push({ level: "error", text });
      }
    }
  });
  return remarks;
}

type Lock = (directory: string) => Promise<NodeDisk>;

/** The owner is written first, so that a failure leaves the folder where it is. */
async function transfer(
  lock: Lock,
  { folder, owner: found }: Change,
  from: string,
  to: string,
  owner: SpoolOwner,
): Promise<void> {
  const source = await lock(from);
  await lock(to);
  // A start rewrites the owner, so an undo must write it even if the name was kept.
  if (owner === found || owner.server !== found.server) {
    const host = nodeHost(() => {});
    await new Promise<void>((resolve, reject) => {
      runSteps(host, writeOwner(source, folder, owner), (error) =>
        error ? reject(error) : resolve(),
      );
    });
  }
  if (from !== to) await moveFolder(join(from, folder), join(to, folder));
}

async function withLocks(work: (lock: Lock) => Promise<void>): Promise<void> {
  const locked = new Map<string, Promise<NodeDisk>>();
  try {
    await work((directory) => {
      const disk = locked.get(directory) ?? openNodeDisk(directory);
      locked.set(directory, disk);
      return disk;
    });
  } finally {
    for (const result of await Promise.allSettled(locked.values()))
      if (result.status === "fulfilled") result.value.close();
  }
}

/** Warnings come first, because only some lines are logged. */
function log(server: SpoolServer, remarks: readonly Remark[]): void {
  const at = (...levels: string[]): Remark[] =>
    remarks.filter(({ level }) => levels.includes(level));
  const shown = [...at("error", "warn"), ...at("notice")];
  for (const { level, text } of [...at("debug"), ...shown.slice(0, MAX_LOGGED_FOLDERS)])
    server.log(level, "", text);
  const [next, ...rest] = shown.slice(MAX_LOGGED_FOLDERS);
  if (next !== undefined)
    server.log(next.level, "", `${rest.length + 1} more spools were moved or left`);
}
