/**
 * Runs the image that `scripts/image.mjs` has built. buildah supplies its files and settings, and
 * `unshare` starts it, because `buildah run` without a runtime cannot make the server process 1.
 */
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { directory } from "../../src/testing/servers/directory.ts";
import { until } from "../support/until.ts";
import { ROOT } from "./releases.ts";

const STORAGE = join(ROOT, "build/image/storage.conf");
const OLD = join(ROOT, "build/image/0.8.0");
const env = { ...process.env, CONTAINERS_STORAGE_CONF: STORAGE };

export const noImage = !existsSync(STORAGE) && 'the image is missing; run "bash .ci/run image"';

const buildah = (...args: string[]): string =>
  execFileSync("unshare", ["--mount", "buildah", ...args], { env, encoding: "utf8" }).trim();

interface ImageSettings {
  readonly User: string;
  readonly WorkingDir: string;
  readonly Env: readonly string[];
  readonly Entrypoint: readonly string[];
  readonly Cmd: readonly string[];
  readonly Healthcheck: { readonly Test: readonly string[] };
}

/** The keys of a Compose service. */
export interface Service {
  readonly command?: readonly string[];
  readonly user?: string;
  /** Host paths, by their paths in the container. */
  readonly mounts?: Readonly<Record<string, string>>;
  /** Without it, the container uses the host's network. */
  readonly hasOwnNetwork?: boolean;
  /** Replaces the package and the entry point with those of 0.8.0. */
  readonly isOld?: boolean;
}

/** A named volume. As in Docker, its first container fills it from the image, or leaves it to root. */
export const volume = (): string => join(directory(), "volume");

export function file(text: string): string {
  const path = join(directory(), "file");
  writeFileSync(path, text, { mode: 0o644 });
  return path;
}

const START = `
  root=$(buildah mount "$CONTAINER")
  mount --bind "$root" "$root"
  mount -t proc proc "$root/proc"
  mount --rbind /dev "$root/dev"
  mount -t tmpfs shm "$root/dev/shm"
  echo "127.0.0.1 localhost" >"$root/etc/hosts"
  [ -z "$OWN_NETWORK" ] || ip link set lo up
  if [ -n "$OLD" ]; then
    rmdir "$root/data/jetstream"
    mount --bind -o ro "$OLD/dist" "$root/opt/frond/lib/node_modules/frond/dist"
    install "$OLD/examples/deploy/entrypoint.sh" "$root/opt/frond/entrypoint.sh"
  fi
  while [ "$1" != -- ]; do
    if [ -f "$2" ]; then mkdir -p "$(dirname "$root$1")" && touch "$root$1"; else mkdir -p "$root$1"; fi
    [ -e "$2" ] || cp -a "$root$1" "$2"
    mount --bind "$2" "$root$1"
    shift 2
  done
  shift
  exec chroot "$root" "$@"`;

export class Container {
  log = "";
  readonly exited: Promise<unknown>;
  readonly #image: ImageSettings = JSON.parse(buildah("inspect", "--type=image", "frond")).Docker
    .config;
  readonly #child;
  /** The words that give a command the container's user, environment and working directory. */
  readonly #prefix: readonly string[];

  constructor(t: TestContext, { command, user, mounts, hasOwnNetwork, isOld }: Service) {
    const { User, WorkingDir, Env, Entrypoint, Cmd } = this.#image;
    const [uid, gid = "0"] = (user ?? User).split(":");
    const asUser = [
      "/usr/bin/setpriv",
      `--reuid=${uid}`,
      `--regid=${gid}`,
      "--clear-groups",
      "--pdeathsig=KILL",
    ];
    this.#prefix = [...asUser, "/usr/bin/env", "-i", "-C", WorkingDir, ...Env];
    const name = buildah("from", "--pull-never", "frond");
    const namespaces = ["--mount", "--pid", "--kill-child", ...(hasOwnNetwork ? ["--net"] : [])];
    const volumes = Object.entries({ "/data": volume(), ...mounts }).flat();
    const words = [...volumes, "--", ...this.#prefix, ...Entrypoint, ...(command ?? Cmd)];
    this.#child = spawn(
      "unshare",
      [...namespaces, "--mount-proc", "sh", "-ec", START, "-", ...words],
      {
        env: {
          ...env,
          CONTAINER: name,
          OLD: isOld ? OLD : "",
          OWN_NETWORK: hasOwnNetwork ? "1" : "",
        },
      },
    );
    for (const output of [this.#child.stdout, this.#child.stderr])
      output.on("data", (chunk) => (this.log += chunk));
    this.exited = once(this.#child, "close").then(([code]: unknown[]) => code);
    t.after(async () => {
      this.#child.kill("SIGKILL");
      await this.exited;
      buildah("rm", name);
    });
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

  /** As `docker exec`. It rejects if the command fails. */
  async exec(...command: string[]): Promise<string> {
    const enter = [`--target=${this.#init()}`, "--mount", "--pid", "--net", "--root"];
    const words = [...enter, ...this.#prefix, ...command];
    return (await promisify(execFile)("nsenter", words, { timeout: 60_000 })).stdout;
  }

  checkHealth(): Promise<string> {
    return this.exec(...this.#image.Healthcheck.Test.slice(1));
  }

  /** As `docker stop`, without the kill. Resolves with the exit code. */
  async stop(): Promise<unknown> {
    process.kill(this.#init(), "SIGTERM");
    await until("the end of the container", () => this.#child.exitCode !== null);
    return this.exited;
  }

  #init(): number {
    const { pid } = this.#child;
    return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"), 10);
  }
}
