/** Reports readiness, start failures and reload results to systemd, in a unit of `Type=notify`. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { text } from "node:stream/consumers";
import { errorOf, loggable, messageOf } from "../../core/index.ts";
import { StartError } from "../../server/start-error.ts";
import { StorageError } from "../../storage/disk.ts";
import { FolderFault } from "../../storage/node/folder-fault.ts";

export { fileAdvice } from "../../storage/node/folder-fault.ts";

/** `EX_CONFIG`. The unit does not restart after this exit code. */
const LASTING_FAULT = 78;
const RETRY_INTERVAL = 2000;
const MAX_STATUS = 1000;
const RELOADED = "reloaded";

/** Node has no datagram sockets of the Unix domain, so systemd's own command sends the message. */
function notify(...args: string[]): Promise<Error | null> {
  // A unit may have a PATH that is only meant for Node.
  const env = { ...process.env, PATH: `${process.env["PATH"] ?? "/usr/bin"}:/usr/bin:/bin` };
  return new Promise<Error | null>(
    (resolve) => void execFile("systemd-notify", args, { env }, resolve),
  ).catch(errorOf);
}

/** Sets the line that `systemctl status` shows. */
const status = (line: string): string =>
  `--status=${line.split("\n").map(loggable).join("; ").slice(0, MAX_STATUS)}`;

/** The unit waits without a timeout, so a failure is retried. `failed` gets only the first one. */
export async function reportReady(failed: (error: Error) => void): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const error = await notify("--ready", status("Running"));
    if (error === null) return;
    if (attempt === 1) failed(error);
    // A container may have the socket, but not the command.
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
    await sleep(attempt * RETRY_INTERVAL, null, { ref: false });
  }
}

/** Returns the exit code. */
export async function reportFailure(cause: string, isLasting: boolean): Promise<number> {
  await notify(status(cause));
  // A child of another service only inherits the socket, and keeps the exit code of nats-server.
  const isMain = Number(process.env["SYSTEMD_EXEC_PID"] ?? process.pid) === process.pid;
  return isLasting && isMain ? LASTING_FAULT : 1;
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
