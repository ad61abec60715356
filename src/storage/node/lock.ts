/**
 * Keeps two servers out of one folder.
 *
 * The lock is a listening socket in the folder, or a named pipe on Windows. The kernel closes it
 * when its process dies, so it depends on no process id and also works between containers that
 * share the folder. Each contender creates a socket with a unique name and then probes the others,
 * so two that start at once may both fail but never both succeed.
 *
 * A folder cannot hold a socket if it is read-only, out of inodes, or on a file system such as FAT.
 * Every server therefore also takes a lock outside the folder, and probes the sockets regardless.
 */
import { createHash, randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readdirSync,
  realpathSync,
  rmSync,
} from "node:fs";
import { rm } from "node:fs/promises";
import { connect, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { StorageError } from "../index.ts";
import { codeOf } from "./open-files.ts";
import { keepOwner } from "./ownership.ts";

const SOCKET_NAME = /^lock-[0-9a-f]{12}$/;
/** The shortest limit on a socket's path among the supported systems. */
const MAX_SOCKET_PATH = 100;
const NOT_LISTENING = ["ECONNREFUSED", "ENOENT", "ENOTSOCK", "ENOTSUP", "EINVAL"];

const inUse = (folder: string): StorageError =>
  new StorageError("locked", `the store directory ${folder} is in use by another server`);

function listen(path: string): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.on("error", reject).listen({ path, exclusive: true }, () => resolve(server.unref()));
  });
}

function isListening(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve(true);
    });
    socket.on("error", (error) => resolve(!NOT_LISTENING.includes(codeOf(error))));
  });
}

/** Takes the lock and returns the function that releases it. */
export async function lockFolder(folder: string): Promise<() => void> {
  if (process.platform === "win32") {
    const pipe = await lockOutside(folder, realpathSync.native(folder));
    return () => void pipe.close();
  }
  // The descriptor also keeps the folder's inode number from being reused.
  const fd = openSync(folder, "r");
  const servers: Server[] = [];
  const release = (): void => {
    // Closing a server also removes its socket, by a path that may need the descriptor.
    for (const server of servers) server.close();
    closeSync(fd);
  };
  try {
    await lockInside(folder, fd, servers);
    const { dev, ino } = fstatSync(fd, { bigint: true });
    servers.push(await lockOutside(folder, `${dev}:${ino}`));
  } catch (error) {
    if (servers.length > 0 && !(error instanceof StorageError)) return release;
    release();
    throw error;
  }
  return release;
}

/** Adds the socket to `servers` if the folder can hold one. Throws if another one listens. */
async function lockInside(folder: string, fd: number, servers: Server[]): Promise<void> {
  const own = `lock-${randomBytes(6).toString("hex")}`;
  // On Linux, the descriptor gives any folder a path that is short enough for a socket.
  const base = existsSync(`/proc/self/fd/${fd}`) ? `/proc/self/fd/${fd}` : folder;
  if (Buffer.byteLength(join(base, own)) > MAX_SOCKET_PATH) return;
  const probeOthers = async (): Promise<void> => {
    for (const name of readdirSync(folder)) {
      if (name === own || !SOCKET_NAME.test(name)) continue;
      if (await isListening(join(base, name))) throw inUse(folder);
      await rm(join(folder, name)).catch(() => {});
    }
  };
  // The socket of a dead server may hold the last inode.
  await probeOthers();
  const server = await listen(join(base, own)).catch(() => null);
  if (server === null) return;
  servers.push(server);
  keepOwner(join(folder, own));
  await probeOthers();
  // A contender removes this socket if it probes between bind and listen.
  if (!existsSync(join(folder, own))) throw inUse(folder);
}

/** A lock named after the folder's identity. It holds only within one machine or container. */
async function lockOutside(folder: string, identity: string): Promise<Server> {
  const hash = createHash("sha256").update(identity).digest("hex");
  const name = `frond-${hash.slice(0, 24)}`;
  const isFile = process.platform !== "win32" && process.platform !== "linux";
  const namespace = process.platform === "win32" ? "\\\\.\\pipe\\" : "\0";
  const path = isFile ? join(tmpdir(), name) : namespace + name;
  if (isFile && !(await isListening(path))) rmSync(path, { force: true });
  try {
    return await listen(path);
  } catch (error) {
    throw codeOf(error) === "EADDRINUSE" ? inUse(folder) : error;
  }
}
