/**
 * Builds all files of a release into `build/release`, with their checksums in `SHA256SUMS`.
 *
 *     npm run release [-- TAG]     a tag must be `v` and the version in package.json
 */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { DEBIAN_ARCHITECTURES } from "./package/deb.mjs";

const root = fileURLToPath(new URL("..", import.meta.url));
const build = join(root, "build");
const folder = join(build, "release");
/** @type {{ version: string }} */
const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

if (!/^\d+\.\d+\.\d+$/.test(version)) {
  console.error(
    `the version "${version}" in package.json has a suffix: use three numbers. dpkg sorts 1.0.0-rc.1 above 1.0.0, so a device would never take the release`,
  );
  process.exit(2);
}

const [tag = `v${version}`] = process.argv.slice(2);
if (tag !== `v${version}`) {
  console.error(`the tag "${tag}" does not match the version in package.json: use v${version}`);
  process.exit(2);
}

/** @param {string} command @param {string[]} args */
function run(command, ...args) {
  const { status, error } = spawnSync(command, args, { cwd: root, stdio: "inherit" });
  if (status === 0) return;
  console.error(`${command} ${args[0]} has failed${error ? `: ${error.message}` : ""}`);
  process.exit(1);
}

rmSync(folder, { recursive: true, force: true });
mkdirSync(folder, { recursive: true });
run(process.execPath, "scripts/package.mjs");
run("npm", "pack", "--ignore-scripts", "--loglevel=warn", "--pack-destination", folder);
for (const [arch, debian] of Object.entries(DEBIAN_ARCHITECTURES)) {
  const deb = `frond_${version}_${debian}.deb`;
  copyFileSync(join(build, deb), join(folder, deb));
  const archive = join(folder, `frond-${version}-linux-${arch}.tar.gz`);
  run("tar", "-czf", archive, "--owner=0", "--group=0", "-C", build, `linux-${arch}`);
}

/** @param {string} name */
function checksumLine(name) {
  const content = readFileSync(join(folder, name));
  return `${createHash("sha256").update(content).digest("hex")}  ${name}\n`;
}

const sums = readdirSync(folder).toSorted().map(checksumLine).join("");
writeFileSync(join(folder, "SHA256SUMS"), sums);
console.log(`\nbuild/release/SHA256SUMS:\n${sums}`);
