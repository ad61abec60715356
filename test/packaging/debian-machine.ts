/** A Debian machine with a real systemd, in `systemd-nspawn` and without access to a network. */
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmSync, statfsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { until } from "../support/until.ts";
import { ROOT } from "../upgrade/release/releases.ts";

const exec = promisify(execFile);
const SUITES = { 12: "bookworm", 13: "trixie" };
export type Debian = keyof typeof SUITES;
/** Each image is made once with debootstrap, and each run boots a copy. */
const IMAGES: Record<Debian, string> = {
  12: process.env["FROND_DEBIAN_IMAGE"] ?? join(ROOT, "build/debian-12"),
  13: join(ROOT, "build/debian-13"),
};
const PACKAGES = "systemd,systemd-sysv,dbus,iproute2,procps,libatomic1,zstd";
const MAKE_IMAGE = `[ ! -e "$1" ] || exit 0
  debootstrap --variant=minbase --include=${PACKAGES} "$3" "$2"
  mv "$2" "$1"`;

const works = (program: string, ...args: string[]) => spawnSync(program, args).status === 0;

/** Why no machine can be booted here, or false. */
export function cannotBoot(debian: Debian = 12): string | false {
  if (process.getuid?.() !== 0) return "booting a container needs root";
  if (!works("unshare", "--mount", "--pid", "--net", "--uts", "--ipc", "--fork", "true"))
    return "namespaces are unavailable";
  if (!works("systemd-nspawn", "--version")) return "systemd-nspawn is missing";
  return (
    !existsSync(IMAGES[debian]) && !works("debootstrap", "--version") && "debootstrap is missing"
  );
}

let machines = 0;

export class DebianMachine {
  readonly root = `${IMAGES[12]}.${process.pid}.${++machines}`;
  /** The release that `create` installs. */
  debian: Debian = 12;
  #init = "";
  #isMounted = false;
  #stop = async () => {};

  readonly #network: string;

  /** By default, the machine has only a loopback interface. */
  constructor(namespace?: string) {
    this.#network = namespace
      ? `--network-namespace-path=/run/netns/${namespace}`
      : "--private-network";
  }

  /** With `isResizable`, the machine has a file system of its own, for `setFreeSpace`. */
  async create({ isResizable = false } = {}): Promise<void> {
    const [image, suite] = [IMAGES[this.debian], SUITES[this.debian]];
    mkdirSync(dirname(image), { recursive: true });
    // The lock lets test files that run side by side share one image.
    await exec("flock", [`${image}.lock`, "sh", "-ec", MAKE_IMAGE, "-", image, this.root, suite]);
    if (isResizable) {
      mkdirSync(this.root);
      await exec("mount", ["--types", "tmpfs", "--options", "size=2g", "none", this.root]);
      this.#isMounted = true;
    }
    await exec("cp", ["--archive", "--no-target-directory", image, this.root]);
  }

  async setFreeSpace(megabytes: number): Promise<void> {
    const { blocks, bfree, frsize } = statfsSync(this.root);
    const size = (blocks - bfree) * frsize + megabytes * 1e6;
    await exec("mount", ["--options", `remount,size=${size}`, this.root]);
  }

  /** Resolves when systemd has one of these states. */
  async boot(states = /running|degraded/): Promise<void> {
    const args = ["--boot", "--directory", this.root, this.#network, "--register=no"];
    if (!existsSync("/run/systemd/system")) args.push("--keep-unit");
    const child = spawn("systemd-nspawn", [...args, "--console=passive"], {
      stdio: ["ignore", "ignore", "pipe"],
    });
    let errors = "";
    child.stderr.on("data", (chunk) => (errors += chunk));
    const exited = once(child, "exit");
    this.#stop = async () => void (child.kill("SIGTERM"), await exited);
    await until("systemd in the container", async () => {
      if (child.exitCode !== null) throw new Error(`systemd-nspawn failed: ${errors}`);
      const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8");
      this.#init = children.trim();
      // At first, the child is a helper that still has the host's files.
      const root = statSync(`/proc/${this.#init}/root`, { throwIfNoEntry: false });
      const own = statSync(this.root);
      if (root?.ino !== own.ino || root.dev !== own.dev) return false;
      return states.test((await this.run("systemctl is-system-running")).out);
    });
  }

  shutDown(): Promise<void> {
    return this.#stop();
  }

  /** Kills every process at once. Unlike a power cut, this keeps what was not synced. */
  kill(): Promise<void> {
    process.kill(Number(this.#init), "SIGKILL");
    return this.#stop();
  }

  async reboot(states?: RegExp): Promise<void> {
    await this.#stop();
    await this.boot(states);
  }

  async remove(): Promise<void> {
    await this.#stop();
    if (this.#isMounted) await exec("umount", ["--lazy", this.root]);
    rmSync(this.root, { recursive: true, force: true });
  }

  /** Runs a shell command as root. `out` has both of its outputs. */
  run(command: string, timeout = 120_000): Promise<{ code: number; out: string }> {
    const args = ["--target", this.#init, "--all", "bash", "-c", `exec 2>&1; ${command}`];
    const env = { PATH: "/usr/sbin:/usr/bin:/sbin:/bin" };
    return new Promise((resolve) =>
      execFile("nsenter", args, { env, timeout }, (error, out) =>
        resolve({ code: error === null ? 0 : Number(error.code ?? -1), out: out.trim() }),
      ),
    );
  }
}
