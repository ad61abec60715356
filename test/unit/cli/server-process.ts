/** A `frond-server` process in a directory of its own, for tests. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { directory } from "../../../src/testing/servers/directory.ts";
import { until } from "../../support/until.ts";
import { repoPath } from "../../support/root.ts";

export { until };

const PROGRAM = repoPath("dist/bin/frond-server.js");

/** How long anything may take before a test fails. */
const PATIENCE = 180_000;

export interface Outcome {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

/** Runs the program to its end. */
export function run(
  args: readonly string[],
  cwd = tmpdir(),
  node: readonly string[] = [],
): Outcome {
  const options = { cwd, encoding: "utf8", timeout: PATIENCE } as const;
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [...node, PROGRAM, ...args],
    options,
  );
  return { code: status, out: stdout, err: stderr };
}

/** A server that runs beside the test. */
export class ServerProcess {
  readonly dir: string;
  readonly child: ChildProcess;
  text = "";

  private constructor(dir: string, child: ChildProcess) {
    this.dir = dir;
    this.child = child;
    child.stderr?.setEncoding("utf8").on("data", (chunk: string) => (this.text += chunk));
  }

  /** Starts it; `config` becomes the file that it is given with `-c`. */
  static start(
    t: TestContext,
    args: readonly string[],
    config: string | null = null,
    dir = directory(),
    node: readonly string[] = [],
  ): ServerProcess {
    if (config !== null) writeFileSync(join(dir, "server.conf"), config);
    const file = config === null ? [] : ["-c", "server.conf"];
    const child = spawn(process.execPath, [...node, PROGRAM, ...args, ...file], {
      cwd: dir,
      stdio: ["ignore", "ignore", "pipe"],
    });
    t.after(() => child.kill("SIGKILL"));
    return new ServerProcess(dir, child);
  }

  get pid(): number {
    return this.child.pid ?? 0;
  }

  /** The path of a file in its directory. */
  path(name: string): string {
    return join(this.dir, name);
  }

  read(name: string): string {
    const path = this.path(name);
    return existsSync(path) ? readFileSync(path, "utf8") : "";
  }

  configure(config: string): void {
    writeFileSync(this.path("server.conf"), config);
  }

  signal(name: NodeJS.Signals): void {
    assert.ok(this.child.kill(name));
  }

  /** Resolves with the match once the log (or a file) contains the pattern. */
  logged(pattern: RegExp, file: string | null = null): Promise<RegExpExecArray> {
    const text = (): string => (file === null ? this.text : this.read(file));
    return until(`${pattern} in:\n${text()}`, () => pattern.exec(text()));
  }

  ready(file: string | null = null): Promise<RegExpExecArray> {
    return this.logged(/Server is ready/, file);
  }

  /** The exit code. */
  async exited(): Promise<number | null> {
    await until("the end of the process", () => this.child.exitCode !== null);
    return this.child.exitCode;
  }
}
