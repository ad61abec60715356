/** Chooses the folder of JetStream for a `frond-server` without `store_dir`. Nothing is moved. */
import { readdirSync } from "node:fs";
import { homedir, tmpdir, userInfo } from "node:os";
import { dirname, isAbsolute, join, resolve } from "node:path";
import type { Options } from "../../config/index.ts";
import { folderFault, stateDirectories } from "../../storage/node/folder-fault.ts";
import { imageVolume, mountOf, nearestExisting } from "../../storage/node/folders.ts";
import { querySystem } from "../../platform/system-query.ts";

export interface StorePlace {
  readonly path: string;
  /** A reboot may empty it. */
  readonly isTemporary: boolean;
  /** Another folder that an earlier start may have chosen, if it has streams. */
  readonly ignored?: string;
}

/** A relative path would move the store with the working directory. */
const absolute = (path = ""): string => (isAbsolute(path) ? path : "");

/** systemd sets `STATE_DIRECTORY` for a unit that has `StateDirectory`. Throws if the user has no home. */
export const stateDirectory = (): string => stateDirectoryOf(absolute);

function stateDirectoryOf(accept: (path?: string) => string): string {
  const ofUser = (): string =>
    accept(process.env["XDG_STATE_HOME"]) ||
    accept(join(homedir(), ".local", "state")) ||
    join(userInfo().homedir, ".local", "state");
  return accept(stateDirectories()[0]) || join(ofUser(), "frond");
}

/** The folder of a server that has JetStream turned on. nats-server uses the temporary one. */
export const defaultStreamFolder = (): StorePlace => choose("");

/**
 * The folder of a server whose JetStream only `--mqtt` has turned on. Brokers may run side by side, so each
 * address has its own. Null if no client could find the broker again, or if no folder is writable.
 */
export function defaultBrokerFolder({ mqtt, host, port }: Options): StorePlace | null {
  const address = [mqtt, { host, port }].find((one) => (one?.port ?? 0) > 0);
  if (!address) return null;
  const isAnyHost = ["", "0.0.0.0", "::"].includes(address.host ?? "");
  const name = ["mqtt", ...(isAnyHost ? [] : [address.host]), address.port].join("-");
  // A container has one server.
  const place = choose(imageVolume() === null ? name.replaceAll(/[^\w.-]/g, "_") : "");
  return hasStreams(place.path) || folderFault(place.path) === null ? place : null;
}

function choose(subfolder: string): StorePlace {
  const place = chooseAbsolute(subfolder);
  // Frond 2.0 has also followed relative paths.
  const bases = [
    querySystem(() => stateDirectoryOf((path = "") => path), "/"),
    join(tmpdir(), "nats"),
  ];
  const ignored = bases
    .filter((base) => !isAbsolute(base))
    .map((base) => resolve(base, subfolder, "jetstream"))
    .find((folder) => folder !== place.path && hasStreams(folder));
  return ignored === undefined ? place : { ...place, ignored };
}

function chooseAbsolute(subfolder: string): StorePlace {
  const temporary = join(absolute(tmpdir()) || "/tmp", "nats", subfolder, "jetstream");
  if (isOnVolume(temporary)) return { path: temporary, isTemporary: false };
  // A user without an entry in /etc/passwd may have no home.
  const base = imageVolume() ?? querySystem(stateDirectory, null);
  const own = base === null ? null : join(base, subfolder, "jetstream");
  if (own !== null && hasStreams(own))
    return { path: own, isTemporary: false, ...(hasStreams(temporary) && { ignored: temporary }) };
  return own === null || hasStreams(temporary) || folderFault(own) !== null
    ? { path: temporary, isTemporary: true }
    : { path: own, isTemporary: false };
}

/** Whether a container has a lasting volume for this folder, as one of the nats image may. */
function isOnVolume(folder: string): boolean {
  const volume = imageVolume();
  const mount = volume === null ? undefined : mountOf(nearestExisting(folder));
  if (volume === null || mount === undefined || mount.type === "tmpfs") return false;
  return mount.at.length > join(dirname(volume), "/").length;
}

/** Frond's streams or those of nats-server. A folder that cannot be read counts, so that the start reports it. */
function hasStreams(folder: string): boolean {
  const some = (parent: string, test: (path: string) => boolean): boolean => {
    try {
      return readdirSync(parent).some((name) => name !== "lost+found" && test(join(parent, name)));
    } catch (error) {
      const { code = "" } = error as NodeJS.ErrnoException;
      // A home that this user cannot enter has no store of this user.
      return !["ENOENT", "ENOTDIR"].includes(code) && nearestExisting(parent) === parent;
    }
  };
  const hasEntry = (parent: string): boolean => some(parent, () => true);
  return some(folder, (path) =>
    path === join(folder, "frond.store")
      ? some(join(path, "streams"), hasEntry)
      : hasEntry(join(path, "streams")),
  );
}
