/**
 * Builds the Dockerfile with the daemon of `docker.mjs`, for `test/packaging/image-executables.test.ts`. It needs root and
 * debootstrap, but no image registry: the base is a stand-in for `node:N-slim`, made once from Debian 12 and npm's Node.
 *
 *     node scripts/package/image.mjs
 *
 * It also builds nats-server and the image of the previous release, which write the volumes of the upgrade cases.
 *
 * The daemon's network namespace has no route. So this script runs a second time inside it, and the two processes
 * forward the build's connections to npm's registry and Debian's mirror through Unix sockets.
 */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { pipeline } from "node:stream";
import { fileURLToPath } from "node:url";
import { folder, HOST, withDocker } from "./docker.mjs";
import { referenceServer } from "../checks/reference.mjs";

const checkout = fileURLToPath(new URL("../..", import.meta.url));
const { commit } = Object.values(
  JSON.parse(readFileSync(`${checkout}test/upgrade/release/releases.json`, "utf8")),
).at(-1);
/** The previous release may run on another Node. */
const bases = [
  readFileSync(`${checkout}Dockerfile`, "utf8"),
  execFileSync("git", ["show", `${commit}:Dockerfile`], { cwd: checkout, encoding: "utf8" }),
].map((dockerfile) => {
  const [, base = "", major = ""] = /^FROM (node:(\d+)\S*)/m.exec(dockerfile) ?? [];
  return { base, major };
});
const MIRROR = "http://deb.debian.org/debian";
const [registry = "", cafile = ""] = ["registry", "cafile"].map((name) =>
  execFileSync("npm", ["config", "get", name], { encoding: "utf8" }).trim(),
);
/** Inside the namespace, each server that the build needs has a loopback address. */
const servers = [registry, MIRROR].map((text, index) => {
  const { hostname: host, port, protocol } = new URL(text);
  return {
    host,
    port: Number(port || (protocol === "https:" ? 443 : 80)),
    local: `127.0.1.${index + 1}`,
  };
});

/** The base also gets the registry and the certificates of this machine's npm. */
const MAKE_BASE = `
  if [ ! -e debian ]; then
    rm -rf debian.part
    debootstrap --variant=minbase --include=libatomic1 bookworm debian.part ${MIRROR}
    mv debian.part debian
  fi
  rm -rf base.part && cp -a debian base.part && cd base.part
  rm -f var/cache/apt/archives/*.deb
  node=$(npm pack --silent node-linux-${process.arch}@$3)
  npm=$(npm pack --silent npm@11)
  mkdir -p usr/local/lib/node_modules/npm
  tar -xzf "$node" -C usr/local --strip-components=1 package/bin/node
  tar -xzf "$npm" -C usr/local/lib/node_modules/npm --strip-components=1
  rm "$node" "$npm"
  ln -s ../lib/node_modules/npm/bin/npm-cli.js usr/local/bin/npm
  chroot . useradd --uid 1000 --user-group --create-home node
  printf 'registry=%s\\naudit=false\\n' "$1" >root/.npmrc
  if [ -n "$2" ]; then cp "$2" root/ca.pem && echo cafile=/root/ca.pem >>root/.npmrc; fi
  cd .. && mv base.part "base-$3"`;

/** @param {string} image */
const has = (image) => spawnSync("docker", [HOST, "image", "inspect", image]).status === 0;

/** @param {string} script @param {string[]} args @param {string} cwd */
async function shell(script, args, cwd = checkout) {
  const words = ["-eo", "pipefail", "-c", script, "-", ...args];
  const [code] = await once(spawn("bash", words, { cwd, stdio: "inherit" }), "exit");
  if (code !== 0) throw new Error(`exit code ${code}: ${script}`);
}

/** @param {import("node:net").ListenOptions} from @param {import("node:net").NetConnectOpts} to */
function forward(from, to) {
  const server = createServer((socket) => pipeline(socket, connect(to), socket, () => {}));
  return once(server.listen(from), "listening");
}

/** @param {string} sockets */
async function buildInside(sockets) {
  for (const { local, port } of servers)
    await forward({ host: local, port }, { path: `${sockets}/${local}` });
  for (const { base, major } of bases)
    if (!has(base))
      await shell(`tar -cC base-${major} . | docker ${HOST} import - ${base}`, [], folder);
  const hosts = servers.map(({ host, local }) => `--add-host=${host}:${local}`);
  const build = `docker ${HOST} build --force-rm --network=host ${hosts.join(" ")}`;
  // A failed build must not leave an older image for the tests.
  spawnSync("docker", [HOST, "rmi", "--no-prune", "frond"]);
  await shell(`${build} --tag=frond .`, []);
  if (!has(`frond:${commit}`))
    await shell(`git archive "$1" | ${build} --tag=frond:$1 -`, [commit]);
  await shell(`docker ${HOST} tag frond:$1 frond:previous`, [commit]);
}

async function buildOutside() {
  referenceServer({ install: true });
  for (const { major } of bases) {
    if (existsSync(`${folder}/base-${major}`)) continue;
    const certificates = [cafile, process.env["NODE_EXTRA_CA_CERTS"] ?? ""].find(existsSync) ?? "";
    // debootstrap leaves mounts behind when it is killed.
    await shell(
      'unshare --mount sh -ec "$@"',
      [MAKE_BASE, "-", registry, certificates, major],
      folder,
    );
  }
  const sockets = mkdtempSync(`${tmpdir()}/frond-image-`);
  process.on("exit", () => rmSync(sockets, { recursive: true }));
  for (const { host, port, local } of servers)
    await forward({ path: `${sockets}/${local}` }, { host, port });
  return withDocker(process.execPath, fileURLToPath(import.meta.url), sockets);
}

const [sockets] = process.argv.slice(2);
if (sockets === undefined) process.exit(await buildOutside());
await buildInside(sockets);
process.exit(0);
