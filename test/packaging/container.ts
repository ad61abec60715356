/** Runs the images of `scripts/package/image.mjs` with the daemon of `scripts/package/docker.mjs`, whose network the tests share. */
import { execFile, execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { directory } from "../../src/testing/servers/directory.ts";
import { until } from "../support/until.ts";

/** It exists only in the daemon's mount namespace. */
const SOCKET = "/run/frond-docker.sock";
const HOST = `--host=unix://${SOCKET}`;
/** Docker's default of 10 s could kill a server on a busy machine. */
const STOP_SECONDS = "120";

export const noImage = !existsSync(SOCKET) && 'Docker is missing; run "bash .ci/run image"';

const run = async (program: string, args: readonly string[]): Promise<string> =>
  (await promisify(execFile)(program, [HOST, ...args], { timeout: 180_000 })).stdout;

/** It rejects if the command fails. */
export const docker = (...args: string[]): Promise<string> => run("docker", args);

/** The keys of a Compose service. */
export interface Service {
  readonly command?: readonly string[];
  readonly user?: string;
  /** Host paths and names of volumes, by their paths in the container. */
  readonly mounts?: Readonly<Record<string, string>>;
  /** Without it, the container uses the host's network. */
  readonly hasOwnNetwork?: boolean;
  /** Uses the image of the previous release. */
  readonly isOld?: boolean;
  /** Further flags of `docker run`. */
  readonly flags?: readonly string[];
}

/** The name of a new volume. */
export const volume = (): string => randomUUID();

export function folderOf(name: string): string {
  const args = [HOST, "volume", "inspect", "--format={{.Mountpoint}}", name];
  return execFileSync("docker", args, { encoding: "utf8" }).trim();
}

export function file(text: string): string {
  const path = join(directory(), "file");
  writeFileSync(path, text, { mode: 0o644 });
  return path;
}

/** Returns the Compose command for these files. The project and its volumes end with the test. */
export function composeProject(
  t: TestContext,
  files: readonly string[],
  ...flags: string[]
): (...args: string[]) => Promise<string> {
  const project = [`--project-name=${randomUUID()}`, ...files.map((path) => `--file=${path}`)];
  const compose = (...args: string[]) => run("docker-compose", [...project, ...flags, ...args]);
  t.after(() => compose("down", "--volumes", "--timeout=0"));
  return compose;
}

/** Waits for Docker's own verdict. */
export async function becomesHealthy(container: string): Promise<void> {
  let health = "";
  await until(
    () => `a healthy container: ${health}`,
    async () => {
      health = await docker("inspect", "--format={{json .State.Health}}", container);
      return health.includes('"Status":"healthy"');
    },
  );
}

export class Container {
  log = "";
  readonly name = randomUUID();
  readonly exited: Promise<unknown>;
  readonly #child;

  constructor(t: TestContext, service: Service) {
    const { command = [], user, mounts = {}, hasOwnNetwork, isOld, flags = [] } = service;
    const settings = [
      `--name=${this.name}`,
      `--network=${hasOwnNetwork ? "bridge" : "host"}`,
      ...(user === undefined ? [] : [`--user=${user}`]),
      ...Object.entries(mounts).map(([at, source]) => `--volume=${source}:${at}`),
      ...flags,
    ];
    const image = isOld ? "frond:previous" : "frond";
    this.#child = spawn("docker", [HOST, "run", "--pull=never", ...settings, image, ...command]);
    for (const output of [this.#child.stdout, this.#child.stderr])
      output.on("data", (chunk) => (this.log += chunk));
    this.exited = once(this.#child, "close").then(([code]: unknown[]) => code);
    t.after(() => docker("rm", "--force", "--volumes", this.name));
  }

  async logs(text: string): Promise<this> {
    await until(
      () => `"${text}" in ${this.log}`,
      () => {
        if (this.#child.exitCode !== null) throw new Error(`the container has ended: ${this.log}`);
        return this.log.includes(text);
      },
    );
    return this;
  }

  /** It rejects if the command fails. */
  exec(...command: string[]): Promise<string> {
    return docker("exec", this.name, ...command);
  }

  /** Resolves with the exit code. */
  async stop(): Promise<unknown> {
    await docker("stop", `--time=${STOP_SECONDS}`, this.name);
    return this.exited;
  }
}
