/**
 * Implements `--signal <command>[=<pid>]`, which signals a running server. The target is a PID, a
 * PID file, or a PID prefix followed by `*`. Without one, the only running server is signalled.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import type { PlainOptions } from "../../config/index.ts";
import { messageOf } from "../../core/index.ts";
import { osErrorText } from "../../platform/os-error.ts";
import { UsageError } from "./overrides.ts";
import { printError } from "./stderr.ts";

const SIGNALS: ReadonlyMap<string, NodeJS.Signals> = new Map([
  ["stop", "SIGKILL"],
  ["quit", "SIGINT"],
  ["term", "SIGTERM"],
  ["reopen", "SIGUSR1"],
  ["reload", "SIGHUP"],
  ["ldm", "SIGUSR2"],
]);

/** On Windows, Node can only end another process. This is what a user can do instead. */
const INSTEAD_ON_WINDOWS: ReadonlyMap<string, string> = new Map([
  ["reload", 'run "nats server config reload" as a user of the system account, or restart'],
  ["reopen", "set logfile_size_limit, so that the server rotates its log itself"],
  ["ldm", "press Ctrl+C in the server's console for a shutdown"],
]);

/** Sends the signal. Throws a `UsageError` with what went wrong. */
export function sendSignal(argument: string): void {
  const [command = "", target = "", ...extra] = argument.split("=");
  if (extra.length > 0) throw new UsageError(`invalid signal parameters: [${extra.join(" ")}]`);
  const isWindows = process.platform === "win32";
  const instead = isWindows ? INSTEAD_ON_WINDOWS.get(command) : undefined;
  if (instead !== undefined) {
    throw new UsageError(`signal "${command}" is not available on Windows: ${instead}`);
  }
  const pids = resolvePids(target);
  const signal = SIGNALS.get(command);
  if (signal === undefined) throw new UsageError(`unknown signal "${command}"`);
  if (isWindows && signal !== "SIGKILL") {
    printError(
      `On Windows, signal "${command}" ends the process without a shutdown. For a shutdown, press Ctrl+C in the server's console.`,
    );
  }
  const failures: string[] = [];
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch (error) {
      failures.push(`\nsignal "${command}" ${pid}: ${osErrorText(error)}`);
    }
  }
  if (failures.length > 0) throw new UsageError(failures.join(""));
}

/**
 * Implements `-t --signal reload`, for `systemctl reload`: a server in a unit answers with the
 * result, and any other is signalled only if `file` is valid. Throws a `UsageError` with the cause.
 */
export async function reloadChecked(
  argument: string,
  file: string | null,
  flags: PlainOptions,
): Promise<void> {
  const { faultOfFile } = await import("./check-configuration.ts");
  const { requestReload } = await import("./systemd.ts");
  const failed = (cause: string): never => {
    throw new UsageError(`the server keeps its old configuration: ${cause}`);
  };
  const pid = Number(argument.split("=")[1]);
  if (await requestReload(pid).catch((error: unknown) => failed(messageOf(error)))) return;
  const fault = file === null ? null : faultOfFile(file, flags);
  if (fault !== null) failed(fault);
  sendSignal(argument);
}

function resolvePids(target: string): readonly number[] {
  const named = target === "" ? "" : pidFileContent(target);
  if (named !== "" && !named.endsWith("*")) {
    // 0 and negative numbers would name whole groups of processes.
    if (!/^\+?\d+$/.test(named) || Number(named) === 0) {
      throw new UsageError(`invalid pid: ${named}`);
    }
    return [Number(named)];
  }
  const prefix = named.slice(0, -1);
  const pids = runningServers().filter((pid) => String(pid).startsWith(prefix));
  if (named === "" && pids.length === 0) {
    throw new UsageError("no nats-server processes running");
  }
  if (named === "" && pids.length > 1) {
    throw new UsageError(`multiple nats-server processes running:\n${pids.join("\n")}`);
  }
  return pids;
}

/** The content of a file of this name, else the text itself. */
function pidFileContent(target: string): string {
  try {
    return readFileSync(target, "utf8").trim();
  } catch {
    return target;
  }
}

function runningServers(): readonly number[] {
  try {
    const found = execFileSync("pgrep", ["nats-server|frond-server"], { encoding: "utf8" });
    const pids = found.split("\n").filter((line) => line !== "");
    return pids.map(Number).filter((pid) => pid !== process.pid);
  } catch (error) {
    // pgrep ends with 1 when it has found nothing.
    if (error instanceof Error && "status" in error && error.status === 1) return [];
    throw new UsageError("unable to resolve pid, try providing one", { cause: error });
  }
}
