/** What `planFolders` is told, and the actions that it answers with. */
import type { LogLevel } from "../../../core/index.ts";
import type { FolderEntry, SpoolOwner } from "../../../spool/index.ts";
import type { WantedSpool } from "../wanted.ts";
import type { DirectoryUse, Identity } from "./ownership.ts";

/** A folder, and the directory that holds it now. */
export interface Found extends FolderEntry {
  readonly directory: string;
}

export interface Owned extends Found {
  readonly owner: SpoolOwner;
}

/** Queries that change nothing. They are asked only when needed, because a backlog is slow to read. */
export interface FolderReader {
  /** The one spelling of a configured directory that the rest of a `Site` uses. */
  locate(directory: string): string;
  pathOf(directory: string, folder: string): string;
  /** The folders that no spool has open. Throws if the directory cannot be listed. */
  foldersIn(directory: string): readonly FolderEntry[];
  /** Throws if the folder cannot be read. */
  backlogOf(found: Found): { readonly count: number; readonly bytes: number };
}

/** A spool of the running server. */
export interface OpenFolder {
  readonly owner: SpoolOwner;
  /** "" for a spool in memory. */
  readonly directory: string;
  readonly folder: string;
  readonly label: string;
  readonly count: number;
  /** It runs on a stand-in, because its folder could not be opened. */
  readonly hasFailed: boolean;
}

/** What a hub's templates want for the devices that already have a spool. */
export interface DeviceSpools {
  forOwner(owner: SpoolOwner): WantedSpool | null;
  /** The device of a folder that has no `spool.json`. */
  ownerOf?(folder: string): SpoolOwner | undefined;
}

/** Where a start searches for the spools that an edit has left behind. */
export interface History {
  readonly identity: Identity;
  /** The directories that an earlier start may have used, with their records. */
  readonly directories: ReadonlyMap<string, DirectoryUse | null>;
}

export interface Site<O extends OpenFolder = OpenFolder> {
  /** With complete owners, and with the templates. */
  readonly configured: readonly WantedSpool[];
  /** Null without a template. */
  readonly devices: DeviceSpools | null;
  /** The directories of the configured and the open spools. */
  readonly directories: readonly string[];
  readonly reader: FolderReader;
  readonly open?: readonly O[];
  /** The owners of stand-ins that are being replaced. Their devices may have no folder yet. */
  readonly replaced?: readonly SpoolOwner[];
  /** Servers with different names may use the same folders, as the tabs of a site do. */
  readonly sharesSpools?: boolean;
  /** Without it, no folder moves. */
  readonly history?: History;
}

/** The folder gets the name `server`, and moves to `target` unless it is there. */
export interface Move {
  readonly kind: "move";
  readonly found: Owned;
  readonly target: string;
  readonly server: string;
}

/** A line about a folder that stays in an earlier directory. */
export interface Warn {
  readonly kind: "warn";
  readonly level: LogLevel;
  readonly text: string;
}

export interface Open {
  readonly kind: "open";
  readonly wanted: WantedSpool;
  /** "" for a spool in memory. */
  readonly directory: string;
  /** Its `owner` is null if the `spool.json` must be written. */
  readonly entry: FolderEntry;
  /** Null for a new folder. */
  readonly found: Found | null;
  /** A working spool closes for it, so it must not start on a stand-in. */
  readonly mustWork: boolean;
}

/** No spool uses this folder of a directory in use. It stays, and `text` is the warning. */
export interface Leave {
  readonly kind: "leave";
  readonly found: Found;
  readonly text: string;
  /** It is of a remote that this server no longer has, and is not yet marked as removed. */
  readonly isOrphan: boolean;
}

export type Action<O = OpenFolder> =
  | Move
  | Warn
  | Open
  | Leave
  | { readonly kind: "keep"; readonly wanted: WantedSpool; readonly open: O }
  | { readonly kind: "refuse"; readonly reason: string };
