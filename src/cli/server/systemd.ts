/**
 * Tells systemd the truth about a server in a unit of `Type=notify`: when it is ready, why it did
 * not start, and whether a reload worked.
 */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { loggable, messageOf } from "../../core/index.ts";
import { StartError } from "../../server/start-error.ts";
import { StorageError } from "../../storage/disk.ts";
import { FolderFault } from "../../storage/node/folder-fault.ts";

/** `EX_CONFIG`. The unit does not restart after this exit code. */
const LASTING_FAULT = 78;
const MAX_STATUS = 1000;
const RELOADED = "reloaded";

/** Node has no datagram sockets of the Unix domain, so systemd's own command sends the message. */
function notify(...args: string[]): Promise<Error | null> {
  return new Promise((resolve) => void execFile("systemd-notify", args, resolve));
}

/** Sets the line that `systemctl status` shows. */
const status = (line: string): string =>
  `--status=${line.split("\n").map(loggable).join("; ").slice(0, MAX_STATUS)}`;

/** Rejects if systemd could not be told. */
export async function reportReady(): Promise<void> {
  const error = await notify("--ready", status("Running"));
  if (error !== null) throw error;
}

/** Returns the exit code. */
export async function reportFailure(cause: string, isLasting: boolean): Promise<number> {
  await notify(status(cause));
  return isLasting ? LASTING_FAULT : 1;
}

/** Whether a start that failed with this error will fail again until somebody changes something. */
export function isLastingFault(error: unknown): boolean {
  if (!(error instanceof StartError)) return false;
  const { code, cause } = error;
  if (code === "LISTEN_FAILED") return (cause as NodeJS.ErrnoException).code === "EACCES";
  if (code !== "STORE_FAILED") return code === "BAD_OPTIONS";
  if (cause instanceof FolderFault) return cause.isLasting;
  // A store's other errors are about what it holds, such as another server's messages.
  if (!(cause instanceof StorageError)) return !Object.hasOwn(Object(cause), "errno");
  return cause.code === "key" || cause.code === "version";
}

function reloadSocket(pid: number): string | null {
  const folder = process.env["RUNTIME_DIRECTORY"]?.split(":")[0];
  return folder ? `${folder}/reload-${pid}` : null;
}

/** A signal has no answer, so `systemctl reload` connects to this socket instead. */
export function serveReloads(reload: () => Promise<void>): void {
  const path = reloadSocket(process.pid);
  if (path === null) return;
  const answer = async (): Promise<string> => {
    const failure = await reload().then(() => null, messageOf);
    await notify(status(failure === null ? "Running" : `The last reload failed: ${failure}`));
    return failure ?? RELOADED;
  };
  const server = createServer((socket) => {
    socket.on("error", () => {});
    void answer().then((line) => socket.end(line));
  });
  // Without the socket, the command sends a signal.
  server.on("error", () => {});
  rmSync(path, { force: true });
  server.listen(path).unref();
}

/** Reloads a server and waits for the result. Returns false if the server has no such socket. */
export async function requestReload(pid: number): Promise<boolean> {
  const path = reloadSocket(pid);
  if (path === null || !existsSync(path)) return false;
  const socket = connect(path);
  await once(socket, "connect");
  const answer = await text(socket);
  if (answer !== RELOADED) throw new Error(answer || "the server stopped during the reload");
  return true;
}
