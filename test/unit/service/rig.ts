/** A service as people run it: `frond` and the real `nsc` as processes, in folders that go with the test. */
import { equal } from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { frondCli, type Output, type Program, Running, until } from "../../interop/servers.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { repoPath } from "../../support/root.ts";

const REFERENCE = repoPath(".reference/bin/nsc");

/** nsc from where the reference binaries are, or from the path. */
export const nsc: Program = findNsc();

function findNsc(): Program {
  for (const path of [REFERENCE, "nsc"]) {
    if (spawnSync(path, ["--version"]).status === 0) {
      return { name: "nsc", command: [path], missing: "" };
    }
  }
  if (process.env["FROND_REQUIRE_REFERENCE"] === "1") {
    throw new Error("nsc is missing: run node scripts/checks/reference.mjs");
  }
  return { name: "nsc", command: [], missing: "nsc is not installed here" };
}

/** A person with folders for nsc, and nothing of whoever runs the tests. */
export class Person {
  readonly home: string;
  readonly #more: NodeJS.ProcessEnv;

  constructor(more: NodeJS.ProcessEnv = {}) {
    this.home = directory();
    this.#more = more;
    mkdirSync(join(this.home, "config"));
  }

  get env(): NodeJS.ProcessEnv {
    return {
      PATH: process.env["PATH"],
      HOME: this.home,
      XDG_CONFIG_HOME: join(this.home, "config"),
      XDG_DATA_HOME: join(this.home, "data"),
      ...this.#more,
    };
  }

  attempt({ command: [file = "", ...before] }: Program, ...args: string[]): Promise<Output> {
    const options = { cwd: this.home, env: this.env, timeout: 60_000 };
    return new Promise((resolve) => {
      execFile(file, [...before, ...args], options, (error, out, err) => {
        resolve({ code: error === null ? 0 : Number(error.code ?? -1), out, err });
      });
    });
  }

  /** A command line of words that must work; resolves with all that it prints. */
  async nsc(line: string): Promise<string> {
    return this.#must(nsc, line);
  }

  async frond(line: string): Promise<string> {
    return this.#must(frondCli, line);
  }

  async #must(program: Program, line: string): Promise<string> {
    const { code, out, err } = await this.attempt(program, ...line.split(" "));
    equal(code, 0, `${program.name} ${line}\n${out}${err}`);
    return out + err;
  }
}

/** A running service. */
export class TestService extends Running {
  /** Starts the folder, and waits until it is ready. */
  static async start(
    t: TestContext,
    dir: string,
    more: readonly string[] = [],
    env: NodeJS.ProcessEnv = {},
  ): Promise<TestService> {
    const command = [...frondCli.command, "service", "start", dir, ...more];
    const service = new TestService(t, command, tmpdir(), env);
    await service.said(/Service is ready/);
    return service;
  }

  async url(): Promise<string> {
    return (await this.said(/Account service: (\S+)\/jwt\/v1/))[1] ?? "";
  }

  async hub(): Promise<string> {
    return (await this.said(/Hub: (\S+)/))[1] ?? "";
  }

  async leafnodes(): Promise<string> {
    return (await this.said(/Leaf nodes: (\S+)/))[1] ?? "";
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    this.child.kill(signal);
    await this.ended();
  }
}

/** The newest mail in a service's folder, once there are so many. */
export async function mailOf(dir: string, count = 1): Promise<string> {
  const mails = join(dir, "store", "mail");
  const names = await until(
    () => `mail ${count} in ${mails}`,
    () => {
      const found = listOf(mails).filter((name) => name.endsWith(".eml"));
      return found.length >= count && found.sort();
    },
  );
  return readFileSync(join(mails, names.at(-1) ?? ""), "utf8");
}

function listOf(dir: string): string[] {
  try {
    return readdirSync(dir);
  } catch {
    return [];
  }
}
