/**
 * Passes log lines to the local system log through the `logger` command. Node has no Unix datagram
 * sockets, which is what `/dev/log` usually is.
 */
import { spawn, spawnSync } from "node:child_process";
import type { Writable } from "node:stream";

/** Runs `logger`. Tests supply their own. */
interface LoggerProgram {
  /** What `logger --version` prints, errors included; null if there is no such program. */
  version(): string | null;
  /** Starts `logger` and returns its standard input. */
  start(args: readonly string[]): Writable;
}

export interface LoggerCommand {
  /** `priority` is the facility and severity as one number, as in the syslog protocol. */
  send(priority: number, line: string): void;
  /** The standard input of each `logger` that runs. */
  inputs(): Writable[];
}

/** Lines are dropped while more bytes than this wait for a slow receiver. */
export const MAX_PENDING_BYTES = 1 << 20;
const SEVERITY_NAMES = ["emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"];

const SYSTEM_LOGGER: LoggerProgram = {
  version() {
    const { error, stdout, stderr } = spawnSync("logger", ["--version"], { timeout: 5000 });
    return error === undefined ? `${stdout.toString()}${stderr.toString()}` : null;
  },
  start(args) {
    const child = spawn("logger", args, { stdio: ["pipe", "ignore", "ignore"] });
    child.on("error", () => {}).unref();
    return child.stdin.on("error", () => {});
  },
};

/**
 * Null if there is no `logger`. Only util-linux's reads a priority from each line. Those of macOS,
 * the BSDs and BusyBox take it as an option, so one of them is started for each severity in use.
 */
export function openLoggerCommand(
  tag: string,
  pid: number,
  program = SYSTEM_LOGGER,
): LoggerCommand | null {
  const version = program.version();
  if (version === null) return null;
  const shared = version.includes("util-linux")
    ? program.start(["--prio-prefix", "--tag", tag, `--id=${pid}`])
    : null;
  const byPriority = new Map<number, Writable>();
  const inputFor = (priority: number): Writable => {
    const args = ["-t", `${tag}[${pid}]`, "-p", `daemon.${SEVERITY_NAMES[priority % 8]}`];
    const input = byPriority.getOrInsertComputed(priority, () => program.start(args));
    return input;
  };
  return {
    send(priority, line) {
      const input = shared ?? inputFor(priority);
      if (!input.writable || input.writableLength >= MAX_PENDING_BYTES) return;
      input.write(shared === null ? `${line}\n` : `<${priority}>${line}\n`);
    },
    inputs: () => (shared === null ? [...byPriority.values()] : [shared]),
  };
}
