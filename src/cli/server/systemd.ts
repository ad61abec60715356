/** Reports readiness, start failures and reload results to systemd, in a unit of `Type=notify`. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { uptime } from "node:os";
import { dirname, resolve as absolute } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { text } from "node:stream/consumers";
import { causeOf, errorOf, loggable, messageOf } from "../../core/index.ts";
import { StartError } from "../../runtime/start-error.ts";
import { querySystem } from "../../platform/system-query.ts";
import { StorageError } from "../../storage/disk.ts";
import {
  fileAdvice,
  FolderFault,
  isMountedReadOnly,
  mayAwaitMount,
  stateDirectories,
} from "../../storage/node/folder-fault.ts";
import { trapSignals } from "./signals.ts";
import { printError } from "./stderr.ts";

export interface StartFailure {
  readonly cause: string;
  /**
   * A `temporary` fault ends by itself, and a `lasting` one needs an edit. Any `other` fails the
   * start at once, but a restart may succeed.
   */
  readonly kind: "temporary" | "lasting" | "other";
}

/** `EX_CONFIG`. The unit does not restart after this exit code. */
const LASTING_FAULT = 78;
const RETRY_INTERVAL = 2000;
/** After the boot, a start waits this long. With the stop before it, a restart fails within a minute. */
const WAIT_SECONDS = 45;
/** If systemd cannot be asked, a process that began this early belongs to the boot. */
const BOOT_SECONDS = 300;
const QUERY_TIMEOUT = 4000;
const MAX_STATUS = 1000;
const RELOADED = "reloaded";

function run(command: string, args: string[], timeout = 0) {
  // A unit may have a PATH that is only meant for Node.
  const env = { ...process.env, PATH: `${process.env["PATH"] ?? "/usr/bin"}:/usr/bin:/bin` };
  return new Promise<{ error: Error | null; out: string }>((resolve) => {
    execFile(command, args, { env, timeout }, (error, out) => resolve({ error, out: out.trim() }));
  }).catch((error: unknown) => ({ error: errorOf(error), out: "" }));
}

/** Node has no datagram sockets of the Unix domain, so systemd's own command sends the message. */
const notify = async (...args: string[]): Promise<Error | null> =>
  (await run("systemd-notify", args)).error;

/** Whether the machine's boot has started this process, and not a command that waits for it. */
async function isStartedByBoot(): Promise<boolean> {
  const ask = async (...args: string[]) => (await run("systemctl", args, QUERY_TIMEOUT)).out;
  const state = await ask("is-system-running");
  if (["running", "degraded", "maintenance", "stopping"].includes(state)) return false;
  // Without D-Bus, only root gets an answer.
  if (state !== "initializing" && state !== "starting")
    return uptime() - process.uptime() < BOOT_SECONDS;
  // The boot lasts as long as this unit waits, so only an earlier stop of the unit reveals a restart.
  const cgroup = querySystem(() => readFileSync("/proc/self/cgroup", "utf8"), "");
  const unit = /[^/\n]+\.service$/m.exec(cgroup)?.[0] ?? "frond.service";
  const stoppedAt = await ask(
    "show",
    "--value",
    "--property=InactiveEnterTimestampMonotonic",
    unit,
  );
  return !(Number(stoppedAt) > 0);
}

/** A container may have the socket, but not the command. */
const lacksCommand = (error: NodeJS.ErrnoException | null): boolean => error?.code === "ENOENT";

/** Sets the line that `systemctl status` shows. */
const status = (line: string): string =>
  `--status=${line.split("\n").map(loggable).join("; ").slice(0, MAX_STATUS)}`;

/** The unit waits without a timeout, so a failure is retried. `failed` gets only the first one. */
export async function reportReady(failed: (error: Error) => void): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const error = await notify("--ready", status("Running"));
    if (error === null) return;
    if (attempt === 1) failed(error);
    if (lacksCommand(error)) return;
    await sleep(attempt * RETRY_INTERVAL, null, { ref: false });
  }
}

/**
 * Repeats `start` while its fault is temporary. An exit would fail the start job, and systemd would
 * then never start the units that require this one. After the boot, the wait has a limit, because a
 * misspelt file looks like a late one. Resolves with an exit code, or null on success.
 */
export async function startPatiently(
  start: () => Promise<StartFailure | null>,
): Promise<number | null> {
  // A child of another service only inherits the socket, and keeps the exit code of nats-server.
  const isMain = Number(process.env["SYSTEMD_EXEC_PID"] ?? process.pid) === process.pid;
  let deadline = WAIT_SECONDS;
  const hasTime = async (): Promise<boolean> => {
    if (process.uptime() < deadline) return true;
    deadline = process.uptime() + WAIT_SECONDS;
    return isStartedByBoot();
  };
  for (let failure = await start(); failure !== null; failure = await start()) {
    const { cause, kind } = failure;
    // A later remount does not reach the unit's mount namespace, so only a new process can write.
    const mayWait = kind === "temporary" && isMain && !stateDirectories().some(isMountedReadOnly);
    if (mayWait) trapWhileWaiting();
    const waits = mayWait && (await hasTime());
    const error = await notify(status(waits ? `Waiting to start: ${cause}` : cause));
    if (!waits || lacksCommand(error)) return kind === "lasting" && isMain ? LASTING_FAULT : 1;
    printError(`The fault may be temporary; trying again in ${RETRY_INTERVAL / 1000} s`, "notice");
    await sleep(RETRY_INTERVAL);
  }
  return null;
}

/** Each attempt reads the configuration and opens the log again, so those signals need no action. */
function trapWhileWaiting(): void {
  const [exit, ignore] = [() => process.exit(0), () => {}];
  trapSignals({
    trapped: ignore,
    interrupt: exit,
    terminate: exit,
    lameDuck: exit,
    reopen: ignore,
    reload: ignore,
  });
}

/** A log or PID file cannot be written. The cause includes the remedy in a unit. */
export function fileFailure(path: string, error: unknown): StartFailure {
  const cause = messageOf(error);
  const ofSystem = rootCause(error);
  const advice = fileAdvice(path, ofSystem);
  const isMistake = ofSystem.code === undefined || ["EISDIR", "ENOTDIR"].includes(ofSystem.code);
  if (advice === null) return { cause, kind: isMistake ? "other" : "temporary" };
  if (!mayAwaitMount(dirname(absolute(path))))
    return { cause: `${cause}; ${advice}`, kind: "lasting" };
  const mount = "if it belongs on another disk, mount that";
  return { cause: `${cause}; ${mount}; otherwise ${advice}`, kind: "temporary" };
}

function rootCause(error: unknown): NodeJS.ErrnoException {
  return error instanceof Error && error.cause instanceof Error
    ? rootCause(error.cause)
    : errorOf(error);
}

export function kindOf(error: unknown): StartFailure["kind"] {
  if (isLastingFault(error)) return "lasting";
  const isMistake =
    !(error instanceof StartError) || error.code === "BAD_TLS" || error.cause instanceof RangeError;
  return isMistake ? "other" : "temporary";
}

/** Whether a start that failed with this error will fail again until somebody changes something. */
export function isLastingFault(error: unknown): boolean {
  if (!(error instanceof StartError)) return false;
  const { code, cause } = error;
  if (code === "LISTEN_FAILED") return (cause as NodeJS.ErrnoException).code === "EACCES";
  if (code !== "STORE_FAILED") return code === "BAD_OPTIONS" && causeOf(error) !== "unreachable";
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
