/**
 * A private Docker daemon for the image's tests. It needs root.
 *
 *     node scripts/package/docker.mjs --install    unpacks Debian's Docker and Compose into `build/image/docker`
 *     node scripts/package/docker.mjs --probe      fails, with Docker's reason, if this machine does not allow a container
 *     node scripts/package/docker.mjs COMMAND…     runs the command beside the daemon
 *
 * The daemon and the command share new network, mount and PID namespaces, and every process ends with the command.
 * They have an empty `/run`, which hides any other daemon's socket. Images stay in `build/image/data`.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

export const folder = fileURLToPath(new URL("../../build/image", import.meta.url));
export const HOST = "--host=unix:///run/frond-docker.sock";
const tools = `${folder}/docker`;

/** An installation would start a service, and would change the machine's firewall. */
const INSTALL = `
  rm -rf docker.part && mkdir -p docker.part/partial && cd docker.part
  apt-get install --yes --no-install-recommends --download-only --reinstall -o Dir::Cache::archives="$PWD" \
    docker.io docker-compose iptables tini
  for package in *.deb; do dpkg --extract "$package" . && rm "$package"; done
  ln -s xtables-nft-multi usr/sbin/iptables
  cd .. && mv docker.part docker`;

/** The image has only one file, so that a failure is the machine's. */
const PROBE = `
  tar -cC "$1/usr/bin" tini-static | docker ${HOST} import - probe
  docker ${HOST} run --rm --memory=64m probe /tini-static --version
  docker ${HOST} rmi probe`;

const START = `
  folder=$1 && shift
  mount -t tmpfs -o mode=755 run /run
  ip link set lo up
  containerd --config "$folder/containerd.toml" >"$folder/containerd.log" 2>&1 &
  dockerd ${HOST} --config-file "$folder/daemon.json" >"$folder/daemon.log" 2>&1 &
  daemon=$!
  until docker ${HOST} version >/dev/null 2>&1; do
    kill -0 $daemon 2>/dev/null || { tail -n 3 "$folder/daemon.log" >&2; exit 1; }
    sleep 0.5
  done
  # A run that was killed leaves its containers, and Compose's would restart.
  docker ${HOST} ps --all --quiet | xargs -r docker ${HOST} rm --force >/dev/null
  code=0
  "$@" || code=$?
  docker ${HOST} system prune --force --volumes >/dev/null
  kill $daemon && wait $daemon
  for own in $(cut -d: -f3 /proc/self/cgroup | sort -u); do
    rmdir /sys/fs/cgroup/*"$own"/frond-docker/*/ /sys/fs/cgroup/*"$own"/frond-docker 2>/dev/null || true
  done
  exit $code`;

function writeSettings() {
  const daemon = {
    "data-root": `${folder}/data`,
    "deprecated-key-path": `${folder}/key.json`,
    containerd: "/run/containerd/containerd.sock",
    // With a relative parent, the containers stay within the limits of the caller's cgroup.
    "cgroup-parent": "frond-docker",
    "exec-opts": ["native.cgroupdriver=cgroupfs"],
  };
  writeFileSync(`${folder}/daemon.json`, JSON.stringify(daemon));
  const containerd = [
    "version = 2",
    `root = ${JSON.stringify(`${folder}/containerd`)}`,
    'disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]',
  ];
  writeFileSync(`${folder}/containerd.toml`, containerd.join("\n"));
}

/**
 * Runs a command beside the daemon.
 * @param {...string} command
 * @returns {Promise<number>} the exit code
 */
export async function withDocker(...command) {
  if (!existsSync(tools)) throw new Error('Docker is missing; run "bash .ci/run image"');
  writeSettings();
  const libraries = `${tools}/usr/lib/${process.arch === "arm64" ? "aarch64" : "x86_64"}-linux-gnu`;
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(DOCKER|COMPOSE)_/.test(name),
  );
  const env = {
    ...Object.fromEntries(inherited),
    PATH: `${tools}/usr/bin:${tools}/usr/sbin:${process.env["PATH"]}`,
    LD_LIBRARY_PATH: libraries,
    XTABLES_LIBDIR: `${libraries}/xtables`,
    PYTHONPATH: `${tools}/usr/lib/python3/dist-packages`,
    DOCKER_CONFIG: `${folder}/client`,
  };
  // Two daemons must not share their folders.
  const lock = ["--no-fork", `${folder}/lock`];
  const unshare = ["unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc"];
  const words = [...lock, ...unshare, "sh", "-ec", START, "-", folder, ...command];
  const child = spawn("flock", words, { env, stdio: "inherit" });
  // `unshare` ignores these signals while it waits.
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => child.kill("SIGKILL"));
  const [code] = await once(child, "exit");
  return code ?? 1;
}

if (import.meta.main) {
  const words = process.argv.slice(2);
  mkdirSync(folder, { recursive: true });
  if (words[0] === "--probe") process.exit(await withDocker("sh", "-ec", PROBE, "-", tools));
  if (words[0] !== "--install") process.exit(await withDocker(...words));
  if (!existsSync(tools)) execFileSync("sh", ["-ec", INSTALL], { cwd: folder, stdio: "inherit" });
}
