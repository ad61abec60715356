/** The folders of a spool directory. Each holds one log, and a file that says whose it is. */
import { parseJson, utf8Bytes } from "../core/index.ts";
import {
  type Disk,
  folderName,
  isFolderName,
  readFile,
  replaceFile,
  type Steps,
  StorageError,
  textOf,
} from "../storage/index.ts";

const VERSION = 1;
const OWNER_FILE = "spool.json";
/** Asks the running server to purge the subject that the file contains. */
export const PURGE_FILE = "purge";

/** What a spool belongs to. It holds no secrets. */
export interface SpoolOwner {
  /** The `server_name`, or "". */
  readonly server: string;
  readonly account: string;
  /** A remote that this server dials, or a leaf node that it accepts. */
  readonly kind: "remote" | "leaf";
  /** The `host:port` of each URL, or the user and name of a leaf node. */
  readonly peers: readonly string[];
  /** Tells apart remotes with the same URLs: the user name or the credentials file. */
  readonly login: string;
  /** A reload removed the spool from the configuration. */
  readonly removed: boolean;
}

export interface FolderEntry {
  readonly folder: string;
  /** Null if the file is missing or damaged. */
  readonly owner: SpoolOwner | null;
}

/** Throws a `StorageError` if the directory cannot be read or has a newer format. */
export function readFolders(disk: Disk): FolderEntry[] {
  const folders = disk.list("").filter(isFolderName).sort();
  return folders.map((folder) => ({ folder, owner: readOwner(disk, `${folder}/${OWNER_FILE}`) }));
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
  return { server, account, kind, peers: peers.map(String), login, removed: removed === true };
}

export function writeOwner(disk: Disk, folder: string, owner: SpoolOwner): Steps {
  const json = `${JSON.stringify({ version: VERSION, ...owner })}\n`;
  return replaceFile(disk, `${folder}/${OWNER_FILE}`, utf8Bytes(json));
}

/** The first name for this owner's folder that is free. */
export function newFolderName(owner: SpoolOwner, isTaken: (folder: string) => boolean): string {
  const name = `${owner.account}_${owner.peers[0] ?? ""}`.replace(/[^\w-]/g, "_");
  for (let number = 1; ; number++) {
    const folder = folderName(number === 1 ? name : `${name}_${number}`);
    if (!isTaken(folder)) return folder;
  }
}
