/** The doctor's prediction of what a start would do with the stores. It changes no file. */
import { lstatSync, readdirSync, realpathSync, type Stats, statSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import type { PlaceStep } from "../../../../config/index.ts";
import { hasConfigKeys } from "../../../../config/fleet-options.ts";
import { predictSpoolStart } from "../../../../server/spool/prediction.ts";
import {
  jetStreamFolder,
  predictJetStreamStart,
} from "../../../../server/jetstream/store-folder.ts";
import { querySystem } from "../../../../platform/system-query.ts";
import { wantedSpools } from "../../../../runtime/spool/wanted.ts";
import { brokenLink, chownAdvice, unitAdvice } from "../../../../storage/node/folder-fault.ts";
import { isSystemFolder, nearestExisting } from "../../../../storage/node/folders.ts";
import { checkFileAccess } from "./file-access.ts";
import type { Examination } from "./finding.ts";
import { modeBitsOf, systemUser, type SystemUser, type Unit, unitOf } from "./service.ts";

const NO_START = "the server will not start";

export async function checkStores(exam: Examination): Promise<void> {
  const file = resolve(exam.file);
  const unit = unitOf(file);
  if (unit !== null) checkFileAccess(exam, unit);
  if (unit !== null) checkManagedFolder(exam, unit);
  const [cwd, env] = [process.cwd(), process.env];
  // The stores find their directories through these two, as they do in the server.
  process.env = { ...env, STATE_DIRECTORY: unit?.stateDirectory ?? env["STATE_DIRECTORY"] };
  if (unit !== null) querySystem(() => process.chdir(unit.workingDirectory), undefined);
  try {
    await predict(exam, file, unit);
  } finally {
    process.env = env;
    if (unit !== null) querySystem(() => process.chdir(cwd), undefined);
  }
}

async function predict(exam: Examination, file: string, unit: Unit | null): Promise<void> {
  const { options } = exam.loaded;
  const at = exam.has("jetstream", "storeDir") ? ["jetstream", "storeDir"] : ["storeDir"];
  const wanted = wantedSpools(options, options.leafnodes.remotes);
  const spools = new Set(wanted.flatMap(({ directory }) => (directory ? resolve(directory) : [])));
  const areUsable = [...spools].map((folder) => checkFolder(exam, at, folder, unit));
  if (spools.size > 0 && areUsable.every(Boolean)) {
    const serverName = options.serverName ?? (exam.defaultName || null);
    const {
      failure,
      faults = [],
      notices,
      warnings,
    } = predictSpoolStart({ ...options, serverName }, file, exam.defaultName);
    if (failure !== null) exam.add("error", at, [failure, NO_START, ""]);
    for (const text of faults) exam.add("error", at, [text, "", ""]);
    for (const text of warnings) exam.add("warning", at, [text, "", ""]);
    for (const text of notices) exam.add("note", at, [text, "", ""]);
  }
  for (const [i, { fleet }] of options.leafnodes.remotes.entries()) {
    if (fleet?.store !== "file") continue;
    const folder = fleet.dir ?? join(options.storeDir ?? "", "fleet");
    checkFolder(exam, ["leafnodes", "remotes", i, "fleet"], resolve(folder), unit);
  }
  if (unit !== null) checkProcessFiles(exam, unit);
  if (!options.jetstream.enabled) return;
  const { path, isTemporary } = jetStreamFolder(options);
  // The unit has a temporary folder of its own.
  if (isTemporary && unit !== null) return;
  if (isTemporary)
    exam.add(
      "warning",
      ["jetstream"],
      [
        `jetstream has no store_dir, and uses ${path}`,
        "a reboot may empty the temporary folder",
        "stop the server, move that folder to a lasting one, and set store_dir to its new parent",
      ],
    );
  if (!checkFolder(exam, at, resolve(path), unit)) return;
  const failure = await predictJetStreamStart(options);
  if (failure !== null) exam.add("error", at, [`Can't start JetStream: ${failure}`, NO_START, ""]);
}

function checkProcessFiles(exam: Examination, unit: Unit): void {
  for (const option of ["logFile", "pidFile"] as const) {
    const given = exam.loaded.options[option];
    if (!given || given.startsWith("/dev/")) continue;
    const path = resolve(given);
    const existing = nearestExisting(path);
    const isMissing = existing !== path && existing !== dirname(path);
    const isMisplaced = isMissing || isProtected(unit, path);
    if (!isMisplaced && (unit.user === null || deniedTo(unit.user, existing, false) === null))
      continue;
    // systemd creates the unit's own directories at each start.
    if (unit.writable?.includes(dirname(path)) === true && isMissing) continue;
    const fix =
      isMisplaced || isSystemFolder(existing)
        ? "choose a file in /var/log/frond or /run/frond"
        : `run "chown ${unit.user?.name} ${existing}"`;
    exam.add("error", [option], [`the service cannot write ${path}`, NO_START, fix]);
  }
}

/** A pushed change replaces the file that has `config_keys`, so the server must write its folder. */
export function checkManagedFolder(exam: Examination, unit: Unit): void {
  for (const [i, { fleet }] of exam.loaded.options.leafnodes.remotes.entries()) {
    if (!hasConfigKeys(fleet)) continue;
    const at = ["leafnodes", "remotes", i, "fleet", "configKeys"];
    const folder = dirname(resolve(exam.loaded.origin.places.of(...at)?.file || exam.file));
    const refuse = (fix: string): void =>
      exam.add("error", at, [
        `the service cannot write ${folder}`,
        "every pushed change fails",
        fix,
      ]);
    if (isProtected(unit, folder))
      refuse("move the leafnodes block to a file in /var/lib/frond/config, and include it");
    else if (unit.user !== null && deniedTo(unit.user, folder, false) !== null)
      refuse(chownAdvice(unit.user.name, folder));
  }
}

function isProtected({ writable }: Unit, path: string): boolean {
  const existing = nearestExisting(path);
  const real = join(realpathSync(existing), relative(existing, path));
  return writable?.some((one) => `${real}/`.startsWith(join(one, "/"))) === false;
}

/** Returns whether the folder's content can be examined. */
function checkFolder(
  exam: Examination,
  at: readonly PlaceStep[],
  folder: string,
  unit: Unit | null,
): boolean {
  const existing = nearestExisting(folder);
  const stats = statSync(existing);
  const link = brokenLink(folder);
  const refuse = (problem: string, fix: string, why = NO_START): false => {
    exam.add("error", at, [problem, why, fix]);
    return false;
  };
  if (link !== null) return refuse(link, "mount or create the target");
  if (!stats.isDirectory()) {
    const problem = `storage directory is not a directory: ${existing} is a file`;
    return refuse(problem, "remove the file, or choose another directory");
  }
  if (unit !== null && isProtected(unit, folder)) {
    const problem = `the systemd unit makes ${folder} read-only`;
    return refuse(problem, unitAdvice(dirname(folder)), "the server cannot store messages");
  }
  if (process.platform === "win32") return true;
  const user = unit?.user ?? likelyUser(folder);
  const denied = user && deniedTo(user, existing, existing === folder);
  if (user && denied) {
    const own = existing === folder ? folder : dirname(folder);
    const fix = chownAdvice(unit === null ? String(user.uid) : user.name, own, folder);
    const problem = `the user ${user.name} cannot write ${denied}`;
    if (unit !== null || (existing === folder && denied !== folder)) return refuse(problem, fix);
    // The file may be meant for another machine or user.
    exam.add("warning", at, [problem, `${NO_START} here as that user`, fix]);
    return false;
  }
  if (querySystem(() => readdirSync(existing), null) !== null) return true;
  const why = "so its stored data was not checked";
  exam.add("note", at, [`you cannot read ${existing}`, why, "run the doctor with sudo"]);
  return false;
}

/** Without a unit, the server runs as this user. Root usually examines the store of another. */
function likelyUser(folder: string): SystemUser | null {
  const own = process.geteuid?.() ?? 0;
  const uid = own || statSync(nearestExisting(dirname(folder))).uid;
  return uid === 0 ? null : systemUser(String(uid));
}

/** The first path that the user cannot read and write, or null. */
function deniedTo(user: SystemUser, path: string, withContent: boolean): string | null {
  const stats = querySystem(() => statSync(path), null);
  // A running server may have deleted it.
  if (stats === null || user.uid === 0) return null;
  if (!permits(stats, user)) return path;
  if (!withContent || !stats.isDirectory()) return null;
  for (const name of querySystem(() => readdirSync(path), [])) {
    const inner = join(path, name);
    if (name === "lost+found" || querySystem(() => lstatSync(inner).isSymbolicLink(), true))
      continue;
    const denied = deniedTo(user, inner, true);
    if (denied !== null) return denied;
  }
  return null;
}

function permits(stats: Stats, user: SystemUser): boolean {
  const needed = stats.isDirectory() ? 0o7 : 0o6;
  return (modeBitsOf(stats, user) & needed) === needed;
}
