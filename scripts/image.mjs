/**
 * Builds the Dockerfile with buildah, for `test/release/image-executables.test.ts`. It needs root and debootstrap, but no
 * container engine or image registry: the base is a stand-in for `node:N-slim`, made once from Debian 12 and npm's Node.
 *
 *     node scripts/image.mjs
 *
 * Everything is kept in `build/image`. It also builds nats-server and Frond 0.8.0, which write the volumes of the upgrade cases.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { commitSide } from "../bench/lib/servers.mjs";
import { referenceServer } from "./reference.mjs";

const checkout = fileURLToPath(new URL("..", import.meta.url));
const folder = `${checkout}build/image`;
const [, base = "", major] =
  /^FROM (node:(\d+)\S*)/m.exec(readFileSync(`${checkout}Dockerfile`, "utf8")) ?? [];
const storage = `${folder}/storage.conf`;
const options = { cwd: folder, env: { ...process.env, CONTAINERS_STORAGE_CONF: storage } };

/** @param {string} program @param {...string} args */
const run = (program, ...args) => execFileSync(program, args, { ...options, stdio: "inherit" });
/** buildah and debootstrap leave mounts behind when they are killed. @param {...string} command */
const runUnshared = (...command) => run("unshare", "--mount", ...command);
/** @param {...string} command */
const works = (...command) => spawnSync("unshare", ["--mount", ...command], options).status === 0;

/** The driver `vfs` copies every layer whole, so it is only for file systems without overlays. */
function chooseStorage() {
  const probe = `mkdir -p probe && cd probe && mkdir -p a b c d &&
    mount -t overlay -o lowerdir=a,upperdir=b,workdir=c overlay d`;
  const driver = works("sh", "-c", probe) ? "overlay" : "vfs";
  rmSync(`${folder}/probe`, { recursive: true, force: true });
  const settings = { driver, graphroot: `${folder}/${driver}`, runroot: `${folder}/run` };
  const lines = Object.entries(settings).map(([key, value]) => `${key} = ${JSON.stringify(value)}`);
  writeFileSync(storage, `[storage]\n${lines.join("\n")}\n`);
}

function makeBase() {
  if (!existsSync(`${folder}/debian`)) {
    rmSync(`${folder}/debian.part`, { recursive: true, force: true });
    runUnshared("debootstrap", "--variant=minbase", "bookworm", "debian.part");
    renameSync(`${folder}/debian.part`, `${folder}/debian`);
  }
  const script = `
    node=$(npm pack --silent node-linux-${process.arch}@${major})
    npm=$(npm pack --silent npm@11)
    container=$(buildah from scratch)
    root=$(buildah mount "$container")
    cp -a debian/. "$root"
    rm -f "$root"/var/cache/apt/archives/*.deb
    mkdir -p "$root/usr/local/lib/node_modules/npm"
    tar -xzf "$node" -C "$root/usr/local" --strip-components=1 package/bin/node
    tar -xzf "$npm" -C "$root/usr/local/lib/node_modules/npm" --strip-components=1
    rm "$node" "$npm"
    ln -s ../lib/node_modules/npm/bin/npm-cli.js "$root/usr/local/bin/npm"
    chroot "$root" useradd --uid 1000 --user-group --create-home node
    buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$container"
    buildah commit --rm "$container" ${base}`;
  runUnshared("sh", "-ec", script);
}

/** The mounts that give the build the registry and the certificates of this machine's npm. */
function npmMounts() {
  const [registry, cafile = ""] = ["registry", "cafile"].map((name) =>
    execFileSync("npm", ["config", "get", name], { encoding: "utf8" }).trim(),
  );
  const certificates = [cafile, process.env["NODE_EXTRA_CA_CERTS"] ?? ""].find(existsSync);
  const lines = [`registry=${registry}`, "audit=false", certificates ? "cafile=/run/ca.pem" : ""];
  writeFileSync(`${folder}/npmrc`, lines.join("\n"));
  return [
    `--volume=${folder}/npmrc:/root/.npmrc:ro`,
    ...(certificates ? [`--volume=${certificates}:/run/ca.pem:ro`] : []),
  ];
}

mkdirSync(folder, { recursive: true });
if (!works("true")) throw new Error("building the image needs root and mount namespaces");
chooseStorage();
if (!works("buildah", "inspect", "--type=image", base)) makeBase();
referenceServer({ install: true });
if (!existsSync(`${folder}/0.8.0`)) {
  const releases = JSON.parse(readFileSync(`${checkout}test/release/releases.json`, "utf8"));
  run("ln", "-sfn", commitSide(releases["0.8.0"].commit, process.execPath, []).root, "0.8.0");
}
// A failed build must not leave an older image for the tests.
works("buildah", "rmi", "--force", "frond");
const flags = ["--isolation=chroot", "--pull-never", "--format=docker", "--tag=frond"];
runUnshared("buildah", "bud", ...flags, ...npmMounts(), checkout);
runUnshared("buildah", "rmi", "--prune");
