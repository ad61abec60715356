/** Explains why a storage directory cannot be used, and what to do about it. Changes nothing. */
import {
  accessSync,
  constants,
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
} from "node:fs";
import { userInfo } from "node:os";
import { dirname, join } from "node:path";
import { SetupError } from "../index.ts";
import { isSystemFolder, mountOf, nearestExisting } from "./folders.ts";
import { codeOf } from "./open-files.ts";

export class FolderFault extends SetupError {
  /** False if a disk that is not mounted yet could be the cause. */
  readonly isLasting: boolean;

  constructor(message: string, isLasting: boolean) {
    super(message);
    this.isLasting = isLasting;
  }
}

/** Describes a symbolic link on the way to `folder` whose target is missing, or returns null. */
export function brokenLink(folder: string): string | null {
  for (let at = folder; !existsSync(at) && dirname(at) !== at; at = dirname(at)) {
    const target = orNull(() => readlinkSync(at));
    if (target !== null) return `${at} is a link to ${target}, which does not exist`;
  }
  return null;
}

function orNull<T>(query: () => T): T | null {
  try {
    return query();
  } catch {
    return null;
  }
}

const isBelow = (path: string, parent: string): boolean => `${path}/`.startsWith(join(parent, "/"));

/** The directories above a path at or below which disks are usually mounted. */
function mountPlaces(path: string): string[] {
  const fstab = orNull(() => readFileSync("/etc/fstab", "utf8")) ?? "";
  const disks = [...fstab.matchAll(/^\s*[^#\s]\S*\s+(\/\S+)/gm)].map(([, at = ""]) => at);
  return ["/mnt", "/media", ...disks].filter((place) => isBelow(path, place));
}

/** Whether a directory may belong on a disk that is not mounted yet. */
export function mayAwaitMount(folder: string): boolean {
  const existing = nearestExisting(folder);
  if (orNull(() => readdirSync(existing).length) === 0) return true;
  const mounted = mountOf(existing)?.at ?? "/";
  return mountPlaces(folder).some((place) => !isBelow(mounted, place));
}

/** Whether a read-only place may become writable without an edit: by a mount, or by a remount. */
function mayBecomeWritable(configured: string): boolean {
  if (stateDirectories().some((state) => isBelow(configured, state))) return true;
  return (
    mountPlaces(configured).length > 0 && (!existsSync(configured) || mayAwaitMount(configured))
  );
}

export const stateDirectories = (): string[] => process.env["STATE_DIRECTORY"]?.split(":") ?? [];

export const unitAdvice = (folder: string): string =>
  `keep the data below /var/lib/frond, or create the directory for the service's user and add ReadWritePaths=${folder} with "systemctl edit frond"`;

/** The advice is about the first of the folders that does not belong to the system. */
export function chownAdvice(user: string, ...folders: string[]): string {
  const folder = folders.find((one) => !isSystemFolder(one));
  if (folder === undefined) return `choose a directory that user ${user} can write`;
  const create = existsSync(folder) ? "" : `create ${folder}, and `;
  return `${create}give the directory to the server's user with "chown -R ${user} ${folder}"`;
}

/** systemd sets this variable for its services. */
const isInUnit = (): boolean => process.env["INVOCATION_ID"] !== undefined;

/** Why this process cannot create or write the folder, or null. */
export function folderFault(folder: string): FolderFault | null {
  const link = brokenLink(folder);
  if (link !== null) return new FolderFault(`${link}; mount or create the target`, false);
  const existing = nearestExisting(folder);
  if (orNull(() => statSync(existing).isDirectory()) === false) {
    const advice = "remove the file, or choose another directory";
    return new FolderFault(
      `storage directory is not a directory: ${existing} is a file; ${advice}`,
      true,
    );
  }
  try {
    accessSync(existing, constants.W_OK | constants.X_OK);
    return null;
  } catch (error) {
    const cause = `storage directory is not writable: ${existing}`;
    // The server names its folders itself, so the parent is the one that the user configured.
    const configured = dirname(folder);
    if (codeOf(error) === "EROFS" || isMountedReadOnly(existing)) {
      const advice = isInUnit()
        ? `The systemd unit protects it: ${unitAdvice(configured)}`
        : "Mount it for writing, or choose another directory";
      return new FolderFault(
        `${cause} is on a read-only file system. ${advice}`,
        !mayBecomeWritable(configured),
      );
    }
    const own = existing === folder ? folder : configured;
    const advice = chownAdvice(ownName(), own, folder);
    // An empty directory may be the mount point of a disk that comes later.
    const isLasting = existing === folder && orNull(() => readdirSync(folder).length) !== 0;
    const mount = isLasting ? "" : "if it belongs on another disk, mount that; otherwise ";
    return new FolderFault(`${cause}: permission denied; ${mount}${advice}`, isLasting);
  }
}

/** Linux reports a missing permission first, although the permission alone would not help. */
export const isMountedReadOnly = (path: string): boolean => mountOf(path)?.mode === "ro";

/** A container's volume is repaired on the host, which knows only the user's number. */
const ownName = (): string =>
  (process.geteuid === undefined || isInUnit() ? orNull(() => userInfo().username) : null) ??
  String(process.geteuid?.());

/** The remedy for a log or PID file that this process may not write, or null. */
export function fileAdvice(path: string, error: unknown): string | null {
  if (codeOf(error) !== "EACCES" && codeOf(error) !== "EROFS") return null;
  if (codeOf(error) === "EACCES" && existsSync(path))
    return `give it to the server's user with "chown ${ownName()} ${path}"`;
  return `choose a directory that the server can write, such as /var/log/frond or /run/frond`;
}

/** Adds the remedy to an error that another user's file or the unit's protection has caused. */
export function accessFault(error: unknown): FolderFault | null {
  const { path, message } = error as NodeJS.ErrnoException;
  const user = process.geteuid?.();
  if (path === undefined || user === undefined) return null;
  if (codeOf(error) === "EROFS" && isInUnit())
    return new FolderFault(`${message}; the systemd unit may lack ReadWritePaths for it`, false);
  if (codeOf(error) !== "EACCES") return null;
  const existing = nearestExisting(path);
  const uid = statSync(existing, { throwIfNoEntry: false })?.uid ?? user;
  if (uid === user) return null;
  const owner = `${existing} belongs to ${uid === 0 ? "root" : `user ${uid}`}`;
  return new FolderFault(
    `${message}; ${owner}: ${chownAdvice(ownName(), dirname(existing), existing)}`,
    true,
  );
}
