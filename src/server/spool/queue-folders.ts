/**
 * Finds the folder of a command queue, and moves it there from an earlier directory. The hub does
 * not send acknowledged commands again, so a queue that stays behind loses them.
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { isForeign, mayMove } from "../../runtime/spool/folders/ownership.ts";
import { type FleetOptions, type LeafRemoteOptions, queueDirectory } from "../../config/index.ts";
import { json, messageOf } from "../../core/index.ts";
import { CommandQueue } from "../../fleet/device/queue.ts";
import { type Disk, folderName, readOnly } from "../../storage/index.ts";
import { NodeDisk, nodeHost } from "../../storage/node/index.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import { date, now } from "../../runtime/clock.ts";
import { writeAtomicallySync } from "../../platform/files/atomic-write.ts";
import { soleDeviceIn } from "../fleet/files.ts";
import { type FolderMove, moveFolders, type Remark } from "./folder-moves.ts";
import { absolutePath, Ownership } from "./ownership.ts";
import { querySystem } from "../../platform/system-query.ts";
import type { FleetServer } from "../fleet/slot.ts";

const OWNER_FILE = "owner.json";
const OWNER = json.record("owner", {
  version: json.int,
  server: json.string,
  config: json.string,
  peers: json.listOf(json.string),
});
type QueueOwner = json.ValueOf<typeof OWNER>;

const ignore = (): void => {};

export class QueueFolders {
  readonly #server: FleetServer;
  /** The directories of this run. A program without a configuration file has no other record. */
  readonly #used = new Set<string>();

  constructor(server: FleetServer) {
    this.#server = server;
  }

  /** "" for a queue in memory. */
  pathOf(options: FleetOptions, name: string): string {
    const directory = this.#directory(options);
    return directory && `${directory}/${folderName(name)}`;
  }

  /** The name of the last run's device, or null. The working directory may hold another server's. */
  lastName(options: FleetOptions): string | null {
    const isOwn =
      options.store === "file" && (options.dir ?? this.#server.options.storeDir) !== null;
    return isOwn ? soleDeviceIn(this.#directory(options)) : null;
  }

  /** Call it before the queue is opened. It warns about commands that it cannot move. */
  async adopt(remote: LeafRemoteOptions, name: string): Promise<void> {
    const own = this.#ownerFor(remote);
    const ownership = this.#ownership(own);
    const target = this.#directory(remote.fleet);
    const inUse = this.#server.remotes.all
      .flatMap(({ options }) => this.#directory(options.fleet) || [])
      .map(absolutePath);
    const known = ownership.earlierDirectories("fleet");
    for (const directory of this.#used.union(known)) {
      const from = join(directory, folderName(name));
      if (inUse.includes(directory) || !existsSync(from)) continue;
      // Frond 0.3 recorded no owner.
      const owner = readOwner(from) ?? { ...own, server: "" };
      const isOfProgram = own.config === "" && owner.config === "" && !isForeign(own.server, owner);
      const isOwn =
        owner.peers.some((peer) => own.peers.includes(peer)) &&
        (isOfProgram || mayMove(ownership, owner, directory, target, known.get(directory) ?? null));
      const to = join(target, folderName(name));
      const obstacle = [
        target === "" && "the device now has store: memory",
        !isOwn && "another server, or a device of another hub, may have written it",
        existsSync(to) && `the device already has ${to}`,
      ].find((text) => text !== false);
      if (obstacle === undefined) await moveFolders(this.#server, [moveFor(from, to)]);
      else await moveFolders(this.#server, [], leftBehind(from, obstacle));
    }
  }

  /** Call it when the queue is open, so that a later start can find and recognise it. */
  record(remote: LeafRemoteOptions, path: string): void {
    if (!existsSync(path)) return;
    const own = this.#ownerFor(remote);
    const directory = dirname(path);
    this.#used.add(absolutePath(directory) ?? directory);
    this.#ownership(own).remember(directory);
    const text = JSON.stringify(own);
    if (JSON.stringify(readOwner(path)) === text) return;
    // A queue on a full or read-only disk must still open.
    querySystem(
      () => writeAtomicallySync(join(path, OWNER_FILE), text, { keepsOwner: true }),
      undefined,
    );
  }

  #directory(options: LeafRemoteOptions["fleet"]): string {
    return queueDirectory(options, this.#server.options.storeDir);
  }

  #ownerFor({ urls }: LeafRemoteOptions): QueueOwner {
    const { options, origin } = this.#server;
    const config = (origin?.file && absolutePath(origin.file)) ?? "";
    const peers = urls.map(({ host, port }) => joinHostPort(host, port));
    return { version: 1, server: options.serverName ?? "", config, peers };
  }

  #ownership({ config }: QueueOwner): Ownership {
    return new Ownership(this.#server.options, config, process.env["FROND_DEFAULT_NAME"]);
  }
}

const moveFor = (from: string, to: string): FolderMove => ({
  kind: "command queue",
  from,
  to,
  ownerFile: OWNER_FILE,
  notice: `Moved the command queue from ${from} to ${to}`,
  leftBehind: (obstacle) => leftBehind(from, obstacle),
});

function leftBehind(path: string, obstacle: string): Remark[] {
  const content = contentOf(path);
  const advice = `Set fleet { dir } to ${dirname(path)} to deliver them, or delete the folder`;
  const text = `The command queue in ${path} ${content}: ${obstacle}. ${advice}`;
  return content === null ? [] : [{ level: "warn", text }];
}

function readOwner(path: string): QueueOwner | null {
  const text = querySystem(() => readFileSync(join(path, OWNER_FILE), "utf8"), "");
  const read = json.readStruct(text, OWNER);
  return read.ok ? read.value : null;
}

/** Reads a closed queue without changing it. Throws if it cannot be read. */
export function readQueue(disk: Disk): CommandQueue {
  const host = {
    ...nodeHost(ignore),
    now,
    date,
    defer: ignore,
    after: () => ignore,
    newToken: () => "",
  };
  return new CommandQueue(host, readOnly(disk), disk.describe(""));
}

/** Describes a closed queue. Null if it is empty. */
function contentOf(path: string): string | null {
  const disk = new NodeDisk(path, ignore);
  try {
    const { commands, results } = readQueue(disk);
    if (commands.size + results.size === 0) return null;
    return `holds ${commands.size} commands and ${results.size} results that are not delivered`;
  } catch (error) {
    return `may hold commands, but cannot be read (${messageOf(error)})`;
  } finally {
    disk.close();
  }
}
