/**
 * Keeps two servers out of one folder.
 *
 * The lock is a listening socket in the folder, or a named pipe on Windows. The kernel closes it
 * when its process dies, so it depends on no process id and also works between containers that
 * share the folder. Each contender creates a socket with a unique name and then probes the others,
 * so two that start at once may both fail but never both succeed.
 */
import { createHash, randomBytes } from "node:crypto";
import { closeSync, existsSync, openSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { StorageError } from "../index.ts";

const SOCKET_NAME = /^lock-[0-9a-f]{12}$/;
/** The shortest limit on a socket's path among the supported systems. */
const MAX_SOCKET_PATH = 100;

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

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
    socket.on("error", (error) => resolve(["EAGAIN", "EACCES"].includes(codeOf(error) ?? "")));
  });
}

/** Takes the lock and returns the function that releases it. */
export async function lockFolder(folder: string): Promise<() => void> {
  if (process.platform !== "win32") {
    try {
      return await lockInside(folder);
    } catch (error) {
      // Some file systems, such as FAT and many network shares, cannot hold a socket.
      if (error instanceof StorageError) throw error;
    }
  }
  return lockByName(folder);
}

async function lockInside(folder: string): Promise<() => void> {
  const own = `lock-${randomBytes(6).toString("hex")}`;
  const fd = openSync(folder, "r");
  // On Linux, the descriptor gives any folder a path that is short enough for a socket.
  const base = existsSync(`/proc/self/fd/${fd}`) ? `/proc/self/fd/${fd}` : folder;
  let server: Server | null = null;
  const release = (): void => {
    // Closing the server also removes its socket, by the path that needs the descriptor.
    server?.close();
    closeSync(fd);
  };
  try {
    if (Buffer.byteLength(join(base, own)) > MAX_SOCKET_PATH) throw new Error("path is too long");
    server = await listen(join(base, own));
    for (const name of readdirSync(folder)) {
      if (name === own || !SOCKET_NAME.test(name)) continue;
      if (await isListening(join(base, name))) throw inUse(folder);
      rmSync(join(folder, name), { force: true });
    }
    // A contender removes this socket if it probes between bind and listen.
    if (!existsSync(join(folder, own))) throw inUse(folder);
    return release;
  } catch (error) {
    release();
    throw error;
  }
}

/** A lock outside the folder, named after its path. It holds only within one machine or container. */
async function lockByName(folder: string): Promise<() => void> {
  const hash = createHash("sha256").update(realpathSync.native(folder)).digest("hex");
  const name = `frond-${hash.slice(0, 24)}`;
  const isFile = process.platform !== "win32" && process.platform !== "linux";
  const namespace = process.platform === "win32" ? "\\\\.\\pipe\\" : "\0";
  const path = isFile ? join(tmpdir(), name) : namespace + name;
  if (isFile && !(await isListening(path))) rmSync(path, { force: true });
  try {
    const server = await listen(path);
    return () => void server.close();
  } catch (error) {
    throw codeOf(error) === "EADDRINUSE" ? inUse(folder) : error;
  }
}
