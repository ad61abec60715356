/** The folders of a spool directory. Each holds one log, and a file that says whose it is. */
import { errorOf, parseJson, sha256, utf8Bytes } from "../core/index.ts";
import {
  type Disk,
  folderName,
  isBadSector,
  isFolderName,
  isItemFault,
  readFile,
  replaceFile,
  type Steps,
  StorageError,
  textOf,
} from "../storage/index.ts";

const VERSION = 1;
export const OWNER_FILE = "spool.json";
/**
 * In a spool's folder, it asks the running server to purge the subject that it contains. In the
 * directory, it asks the server to look into all folders now.
 */
export const PURGE_FILE = "purge";

/** What a spool belongs to. It holds no secrets. */
export interface SpoolOwner {
  /** The `server_name`, or "". */
  readonly server: string;
  /** The absolute path of the configuration file, or "". It identifies a server without a name. */
  readonly config: string;
  readonly account: string;
  /** A remote that this server dials, or a leaf node that it accepts. */
  readonly kind: "remote" | "leaf";
  /** The `host:port` of each URL, or the user and name of a leaf node. */
  readonly peers: readonly string[];
  /** Tells apart remotes with the same URLs: the user name, a file, or a short checksum. */
  readonly login: string;
  /** A reload removed the spool from the configuration. */
  readonly removed: boolean;
  /** No `spool` block asks for it: it is a site's spool for the messages of other spools. */
  readonly implicit?: true | undefined;
}

export interface FolderEntry {
  readonly folder: string;
  /** Null if the file is missing or damaged. */
  readonly owner: SpoolOwner | null;
  /** Why the file could not be read. It may be intact, so nothing is known about the folder. */
  readonly fault?: Error;
}

/** Throws if the directory cannot be listed, or a folder is forbidden or has a newer format. */
export function readFolders(disk: Disk, isWanted = (_folder: string) => true): FolderEntry[] {
  const folders = disk
    .list("")
    .filter((name) => isFolderName(name) && isWanted(name))
    .sort();
  return folders.map((folder) => {
    try {
      return { folder, owner: readOwner(disk, `${folder}/${OWNER_FILE}`) };
    } catch (error) {
      if (isBadSector(error)) return { folder, owner: null };
      if (!isItemFault(error)) throw error;
      return { folder, owner: null, fault: errorOf(error) };
    }
  });
}

function readOwner(disk: Disk, path: string): SpoolOwner | null {
  const parsed = parseJson(textOf(readFile(disk, path) ?? new Uint8Array(0)));
  if (!parsed.ok || typeof parsed.value !== "object" || parsed.value === null) return null;
  const fields = parsed.value as Record<string, unknown>;
  const { version, server, account, kind, peers, login, removed } = fields;
  if (typeof version === "number" && version > VERSION) {
    const text = `${disk.describe(path)} has format version ${version}`;
    throw new StorageError(
      "version",
      `${text}, written by a newer Frond; this one reads ${VERSION}`,
    );
  }
  if (typeof server !== "string" || typeof account !== "string") return null;
  if (typeof login !== "string" || !Array.isArray(peers)) return null;
  if (kind !== "remote" && kind !== "leaf") return null;
  const config = typeof fields["config"] === "string" ? fields["config"] : "";
  return {
    server,
    config,
    account,
    kind,
    peers: peers.map(String),
    login,
    removed: removed === true,
    ...(fields["implicit"] === true && { implicit: true }),
  };
}

export const ownerBytes = (owner: SpoolOwner): Uint8Array =>
  utf8Bytes(`${JSON.stringify({ version: VERSION, ...owner })}\n`);

export function writeOwner(disk: Disk, folder: string, owner: SpoolOwner): Steps {
  return replaceFile(disk, `${folder}/${OWNER_FILE}`, ownerBytes(owner));
}

/** For a folder without a valid owner. The first step writes the file, so a crash rarely precedes it. */
export function* createOwner(disk: Disk, folder: string, owner: SpoolOwner, syncs: boolean): Steps {
  const [path, bytes] = [`${folder}/${OWNER_FILE}`, ownerBytes(owner)];
  yield (done) => disk.write(path, 0, bytes, done);
  if (disk.size(path) > bytes.length) disk.truncate(path, bytes.length);
  if (!syncs) return;
  yield (done) => disk.sync(path, done);
  yield (done) => disk.syncFolder(folder, done);
}

/** The folder of a spool that a template makes. Its hash covers the exact account and name. */
export function deviceFolderName({ account, peers }: SpoolOwner): string {
  const readable = `${account.slice(0, 12)}_${peers[0] ?? ""}`.replace(/[^\w-]/g, "_").slice(0, 64);
  const exact = folderName(JSON.stringify([account, ...peers]));
  return readable + exact.slice(exact.lastIndexOf("-"));
}

/**
 * The first name for this owner's folder that is free. It depends on the login, so that a folder
 * whose `spool.json` is lost goes to no other login.
 */
export function newFolderName(owner: SpoolOwner, isTaken: (folder: string) => boolean): string {
  const name = `${owner.account}_${owner.peers[0] ?? ""}`.replace(/[^\w-]/g, "_");
  const login = owner.login && `_${loginChecksum(owner.login)}`;
  for (let number = 1; ; number++) {
    const folder = folderName(`${name}${login}${number === 1 ? "" : `_${number}`}`);
    if (!isTaken(folder)) return folder;
  }
}

/** Whether a folder's name fits a remote of this owner's account. The remote may have had other URLs then. */
export function mayBeOfRemote(folder: string, { account }: SpoolOwner): boolean {
  const prefix = `${account}_`.replace(/[^\w-]/g, "_").slice(0, 64);
  return folder.startsWith(prefix) && !/^(user|leaf)_/.test(folder.slice(prefix.length));
}

/** Two bytes of a hash tell logins apart, and are too few to reveal a secret. */
export function loginChecksum(text: string): string {
  const [high = 0, low = 0] = sha256(utf8Bytes(text));
  return (high * 256 + low).toString(16);
}
