/**
 * Makes the reference binaries available and prints where each one is: nats-server and the nats CLI of the
 * pinned versions (from PATH, or built by `go install` into `.reference/bin`), and two older servers in
 * folders of their own, so that they shadow nothing: 2.10 in `.reference/v2.10`, and Debian's in `.reference/debian`.
 *
 * `--origins` also builds 2.11, 2.12 and 2.14, for the check `origins`.
 * `--chart` also builds Telegraf and unpacks Debian's InfluxDB, for the test of `examples/fleet`.
 *
 * `node scripts/checks/reference.mjs [--no-debian] [--origins] [--chart]`; other scripts import `referenceServer()` instead.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";

export const NATS_SERVER_VERSION = "2.15.4";
export const NATS_CLI_VERSION = "0.5.1";
const NSC_VERSION = "2.16.0";
const RUFF_VERSION = "0.17.9";
const NATS_PY_VERSION = "2.17.0";
/** The version of each older series that the tests run. */
const OLDER_SERVERS = {
  "v2.10": "2.10.29",
  "v2.11": "2.11.17",
  "v2.12": "2.12.15",
  "v2.14": "2.14.11",
};
const NATS_SERVER_MODULE = "github.com/nats-io/nats-server/v2";
const DEBIAN_VERSION = "2.9.10";
const TELEGRAF_VERSION = "1.37.2";
/** With only the example's plugins, the build takes minutes less. */
const TELEGRAF_TAGS =
  "custom,inputs.nats_consumer,outputs.influxdb,parsers.json,processors.starlark,serializers.influx";

const root = fileURLToPath(new URL("../../.reference", import.meta.url));
const goBin = join(root, "bin");
const exe = process.platform === "win32" ? ".exe" : "";

/**
 * A binary that reports the wanted version: the environment's, one on PATH, or one built before.
 * @param {string} name
 * @param {string} version
 * @param {string | undefined} override
 * @returns {string | null}
 */
function find(name, version, override) {
  const dirs = [...(process.env["PATH"] ?? "").split(delimiter), goBin];
  const candidates = [override, ...dirs.map((dir) => join(dir, name + exe))];
  for (const path of candidates) {
    if (path === undefined || !existsSync(path)) continue;
    const run = spawnSync(path, ["--version"], { encoding: "utf8" });
    if (run.status === 0 && `${run.stdout}${run.stderr}`.includes(version)) return path;
  }
  return null;
}

/**
 * @param {string} name
 * @param {string} version
 * @param {string} module
 * @param {string} [dir]
 * @returns {string}
 */
function build(name, version, module, dir = goBin) {
  mkdirSync(dir, { recursive: true });
  // A module built from its tag reports its own version only where the source holds it; nats-server does.
  const variable = { nats: "main.version", nsc: "main.version" }[name];
  const ldflags = variable === undefined ? [] : ["-ldflags", `-X ${variable}=${version}`];
  const tags = name === "telegraf" ? ["-tags", TELEGRAF_TAGS] : [];
  const run = spawnSync("go", ["install", ...ldflags, ...tags, `${module}@v${version}`], {
    env: { ...process.env, GOBIN: dir, GOTOOLCHAIN: "auto" },
    stdio: ["ignore", "inherit", "inherit"],
  });
  const path = join(dir, name + exe);
  if (run.status !== 0 || !existsSync(path)) {
    throw new Error(`go install ${module}@v${version} failed; is Go installed?`);
  }
  return path;
}

/**
 * The pinned nats-server; NATS_SERVER in the environment names another place to look first.
 * @param {{ install: boolean }} options
 * @returns {string | null}
 */
export function referenceServer({ install }) {
  const found = find("nats-server", NATS_SERVER_VERSION, process.env["NATS_SERVER"]);
  if (found !== null || !install) return found;
  return build("nats-server", NATS_SERVER_VERSION, NATS_SERVER_MODULE);
}

/**
 * The pinned nats-server of an older series.
 * @param {keyof typeof OLDER_SERVERS} series
 * @param {{ install: boolean }} options
 * @returns {string | null}
 */
export function olderServer(series, { install }) {
  const [dir, version] = [join(root, series), OLDER_SERVERS[series]];
  const found = find("nats-server", version, join(dir, `nats-server${exe}`));
  if (found !== null || !install) return found;
  return build("nats-server", version, NATS_SERVER_MODULE, dir);
}

/**
 * The last nats-server of the 2.10 series, an older peer.
 * @param {{ install: boolean }} options
 * @returns {string | null}
 */
export function referenceServer210(options) {
  return olderServer("v2.10", options);
}

/**
 * The pinned nats CLI.
 * @param {{ install: boolean }} options
 * @returns {string | null}
 */
export function referenceCli({ install }) {
  const found = find("nats", NATS_CLI_VERSION, process.env["NATS_CLI"]);
  if (found !== null || !install) return found;
  return build("nats", NATS_CLI_VERSION, "github.com/nats-io/natscli/nats");
}

/**
 * The pinned nsc, which manages operators, accounts and users.
 * @param {{ install: boolean }} options
 * @returns {string | null}
 */
export function referenceNsc({ install }) {
  const found = find("nsc", NSC_VERSION, process.env["NSC"]);
  if (found !== null || !install) return found;
  return build("nsc", NSC_VERSION, "github.com/nats-io/nsc/v2");
}

/**
 * The pinned Telegraf. Such a build reports no version, so its folder has that in its name.
 * @param {{ install: boolean }} options
 * @returns {string | null}
 */
export function referenceTelegraf({ install }) {
  const dir = join(root, `telegraf-${TELEGRAF_VERSION}`);
  const path = join(dir, `telegraf${exe}`);
  if (existsSync(path)) return path;
  return install
    ? build("telegraf", TELEGRAF_VERSION, "github.com/influxdata/telegraf/cmd/telegraf", dir)
    : null;
}

/**
 * Installs a Python package into a folder below `.reference`, unless `proof` exists there.
 * @param {string} folder
 * @param {string} requirement
 * @param {string} proof
 */
function pipInstall(folder, requirement, proof) {
  const dir = join(root, folder);
  if (existsSync(join(dir, proof))) return dir;
  const args = ["-m", "pip", "install", "--quiet", "--target", dir, requirement];
  const run = spawnSync("python3", args, { stdio: ["ignore", "inherit", "inherit"] });
  if (run.status !== 0) throw new Error(`pip could not install ${requirement}`);
  return dir;
}

/** The pinned Ruff, which lints Python; installed at the first call. */
export function ruff() {
  const program = join("bin", `ruff${exe}`);
  return join(pipInstall(`ruff-${RUFF_VERSION}`, `ruff==${RUFF_VERSION}`, program), program);
}

/**
 * Debian's nats-server, an older peer; null where `apt-get` is missing or cannot download it.
 * @returns {string | null}
 */
export function debianServer() {
  return unpackDebian("nats-server", "nats-server", join(root, "debian"), true);
}

/**
 * Debian's InfluxDB. It is only unpacked, because an installation would start it as a service.
 * @param {{ install: boolean }} options
 * @returns {string | null}
 */
export function debianInfluxd({ install }) {
  return unpackDebian("influxdb", "influxd", join(root, "influxdb"), install);
}

/**
 * @param {string} name
 * @param {string} program
 * @param {string} dir
 * @param {boolean} install
 * @returns {string | null}
 */
function unpackDebian(name, program, dir, install) {
  const places = ["sbin", "bin"].map((folder) => join(dir, "usr", folder, program));
  const present = () => places.find((place) => existsSync(place)) ?? null;
  if (present() !== null || !install) return present();
  mkdirSync(dir, { recursive: true });
  if (spawnSync("apt-get", ["download", name], { cwd: dir }).status !== 0) return null;
  const file = readdirSync(dir).find((entry) => entry.endsWith(".deb"));
  if (file === undefined) return null;
  spawnSync("dpkg", ["-x", file, "."], { cwd: dir });
  return present();
}

if (import.meta.main) {
  console.log(`nats-server ${NATS_SERVER_VERSION}: ${referenceServer({ install: true })}`);
  console.log(`nats-server ${OLDER_SERVERS["v2.10"]}: ${referenceServer210({ install: true })}`);
  console.log(`nats ${NATS_CLI_VERSION}: ${referenceCli({ install: true })}`);
  console.log(`nsc ${NSC_VERSION}: ${referenceNsc({ install: true })}`);
  console.log(
    `nats.py ${NATS_PY_VERSION}: ${pipInstall("nats-py", `nats-py==${NATS_PY_VERSION}`, `nats_py-${NATS_PY_VERSION}.dist-info`)}`,
  );
  if (process.argv.includes("--origins"))
    for (const series of /** @type {const} */ (["v2.11", "v2.12", "v2.14"]))
      console.log(
        `nats-server ${OLDER_SERVERS[series]}: ${olderServer(series, { install: true })}`,
      );
  if (process.argv.includes("--chart")) {
    const influxd = debianInfluxd({ install: true });
    if (influxd === null) throw new Error("cannot download Debian's influxdb; run apt-get update");
    console.log(`InfluxDB (Debian): ${influxd}`);
    console.log(`Telegraf ${TELEGRAF_VERSION}: ${referenceTelegraf({ install: true })}`);
  }
  if (!process.argv.includes("--no-debian")) {
    console.log(
      `nats-server ${DEBIAN_VERSION} (Debian): ${debianServer() ?? "not available here (no apt-get, or no such package)"}`,
    );
  }
}
