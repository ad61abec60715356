/** Server processes of either kind, and the command lines of both, for tests of one against the other. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { directory } from "../../src/testing/servers/directory.ts";
import { type ReferenceName, referencePath } from "../support/reference.ts";
import { until } from "../support/until.ts";
import { repoPath } from "../support/root.ts";

export { until };

/** How long anything may take before a test fails. */
const PATIENCE = 180_000;

const FROND_SERVER = repoPath("dist/bin/frond-server.js");
const FROND = repoPath("dist/bin/frond.js");

const required = process.env["FROND_REQUIRE_REFERENCE"] === "1";

/** A program to run: what it is called in the names of tests, and how it is run. */
export interface Program {
  readonly name: string;
  readonly command: readonly string[];
  /** Why it cannot run here; "" if it can. */
  readonly missing: string;
}

function program(
  name: string,
  path: string | null,
  advice = "run node scripts/checks/reference.mjs",
): Program {
  if (path !== null) return { name, command: [path], missing: "" };
  if (required) throw new Error(`${name} is missing: ${advice}`);
  return { name, command: [], missing: `${name} is not installed here` };
}

/** A program of the system, found on PATH. */
export const installed = (name: string): Program =>
  program(name, spawnSync(name, ["--version"]).status === 0 ? name : null, "install it");

/** A binary that `scripts/checks/reference.mjs` installs. */
export const reference = (name: ReferenceName): Program => program(name, referencePath(name));

export const frondServer: Program = {
  name: "frond",
  command: [process.execPath, FROND_SERVER],
  missing: "",
};
export const natsServer = reference("nats-server 2.15.4");
export const oldNatsServer = reference("nats-server 2.9.10");
const server210 = reference("nats-server 2.10.29");
/**
 * It runs on one Go thread, which avoids a race at its start. With more threads, its Raft sender can read the
 * system account before that is set. Such a member never sends a vote, so it never joins JetStream's cluster.
 */
export const natsServer210: Program = {
  ...server210,
  command: ["env", "GOMAXPROCS=1", ...server210.command],
};
export const frondCli: Program = { name: "frond", command: [process.execPath, FROND], missing: "" };
export const natsCli = reference("nats");
const NATS_PY = repoPath(".reference/nats-py");
export const natsPython: Program = {
  ...program("nats.py", existsSync(NATS_PY) ? NATS_PY : null),
  command: ["env", `PYTHONPATH=${NATS_PY}`, "python3", "-B"],
};
export const nsc = reference("nsc");

/** false, or why a test that needs all of these is skipped. */
export function skipWithout(...programs: readonly Program[]): string | false {
  const missing = programs.map((one) => one.missing).filter((reason) => reason !== "");
  return missing.length === 0 ? false : missing.join("; ");
}

/** A process that runs beside the test and ends with it. */
export class Running {
  readonly child: ChildProcess;
  readonly dir: string;
  /** A pipe would fill and stop the process while the test waits for a command with `spawnSync`. */
  readonly outputFile = join(directory(), "output");

  constructor(
    t: TestContext,
    command: readonly string[],
    cwd: string,
    env: NodeJS.ProcessEnv = {},
  ) {
    const [file = "", ...args] = command;
    const output = openSync(this.outputFile, "a");
    const child = spawn(file, args, {
      cwd,
      stdio: ["ignore", output, output],
      env: { ...cleanEnvironment(cwd), ...env },
    });
    closeSync(output);
    t.after(() => child.kill("SIGKILL"));
    this.child = child;
    this.dir = cwd;
  }

  get text(): string {
    return readFileSync(this.outputFile, "utf8");
  }

  /** Resolves with the match once the output contains the pattern. */
  said(pattern: RegExp): Promise<RegExpExecArray> {
    return until(
      () => `${pattern} in:\n${this.text}`,
      () => pattern.exec(this.text),
    );
  }

  async ended(): Promise<number | null> {
    await until(
      () => `the end of the process:\n${this.text}`,
      () => this.child.exitCode !== null || this.child.signalCode !== null,
    );
    return this.child.exitCode;
  }
}

/** A server of either kind. */
export class ServerUnderTest extends Running {
  /** Starts it with this configuration, in a directory of its own, and waits until it is ready. */
  static async start(t: TestContext, kind: Program, config: string): Promise<ServerUnderTest> {
    const dir = directory();
    writeFileSync(join(dir, "server.conf"), config);
    const server = new ServerUnderTest(t, [...kind.command, "-c", "server.conf"], dir);
    await server.said(/Server is ready/);
    return server;
  }

  async clientPort(): Promise<number> {
    return Number((await this.said(/Listening for client connections on .*:(\d+)/))[1]);
  }

  async leafPort(): Promise<number> {
    return Number((await this.said(/Listening for leafnode connections on .*:(\d+)/))[1]);
  }
}

export interface Output {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

/** Runs a command line to its end. */
export function runCli(cli: Program, cwd: string, ...args: readonly string[]): Output {
  const [file = "", ...before] = cli.command;
  const options = { cwd, encoding: "utf8", timeout: PATIENCE, env: cleanEnvironment(cwd) } as const;
  const run = spawnSync(file, [...before, ...args], options);
  return { code: run.status, out: run.stdout, err: run.stderr };
}

/** Neither the contexts of whoever runs the tests, nor their servers. */
function cleanEnvironment(home: string): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(
    ([name]) => !/^(NATS_|NODE_TEST_CONTEXT)/.test(name),
  );
  return { ...Object.fromEntries(kept), HOME: home, XDG_CONFIG_HOME: join(home, "config") };
}
