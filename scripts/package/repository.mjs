/** Writes an apt repository with `apt-ftparchive`, and signs it with `gpg`. */
import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { DEBIAN_ARCHITECTURES } from "./deb.mjs";
import { addPatches, isPatchName, PATCHES } from "./patches.mjs";

export const KEY_ADVICE = `To make a signing key, run this once, and back up ~/.gnupg:

  gpg --quick-generate-key 'Acme packages' ed25519 sign never`;

const ARCHITECTURES = Object.values(DEBIAN_ARCHITECTURES);
const SUITE = "dists/stable";
const PUBLIC_KEY = "setup/frond.gpg";
const PACKAGE_OF = { "apt-ftparchive": "apt-utils", "dpkg-deb": "dpkg", gpg: "gnupg" };
/** apt refuses a repository whose origin, label or codename has changed. */
const RELEASE = {
  Origin: "Frond",
  Label: "Frond",
  Suite: "stable",
  Codename: "stable",
  Components: "main",
  Architectures: ARCHITECTURES.join(" "),
};

const sourceFile = (/** @type {string} */ url) => `Types: deb
URIs: ${url}
Suites: stable
Components: main
Signed-By: /etc/apt/keyrings/frond.gpg
`;

const warn = (/** @type {string} */ text) => console.error(`warning: ${text}`);

/**
 * @param {keyof typeof PACKAGE_OF} program
 * @param {string[]} args
 * @param {{ cwd?: string, advice?: string }} options
 */
function run(program, args, { cwd, advice = "" } = {}) {
  // gpg finds the terminal for the passphrase through its standard input.
  const done = spawnSync(program, args, { cwd, stdio: ["inherit", "pipe", "pipe"] });
  if (done.error)
    throw new Error(`${done.error.message}. Install Debian's package ${PACKAGE_OF[program]}`);
  if (done.status !== 0) throw new Error(`${program} failed:\n${String(done.stderr)}${advice}`);
  return done.stdout;
}

/** The fingerprints of the primary keys. @param {Buffer} listing from `gpg --with-colons` */
const fingerprints = (listing) =>
  [...String(listing).matchAll(/^(?:sec|pub):.*\nfpr:+(\w+):/gm)].map((found) => found[1]);

/**
 * Returns the key's fingerprint.
 * @param {string} name
 * @param {string} folder
 */
function signingKey(name, folder) {
  const listing = run("gpg", ["--with-colons", "--list-secret-keys", "--", name], {
    advice: `\n${KEY_ADVICE}`,
  });
  const [key = "", ...others] = fingerprints(listing);
  if (others.length > 0)
    throw new Error(`several keys match "${name}": give one of ${[key, ...others].join(", ")}`);
  const expiry = /^sec:(?:[^:]*:){5}(\d+):/m.exec(String(listing))?.[1];
  if (expiry !== undefined) {
    const day = new Date(Number(expiry) * 1000).toISOString().slice(0, 10);
    warn(
      `devices will refuse updates when the key expires on ${day}. Before they get the key, run "gpg --quick-set-expire ${key} never", and repeat this command`,
    );
  }
  const earlier = join(folder, PUBLIC_KEY);
  if (
    existsSync(earlier) &&
    !fingerprints(run("gpg", ["--with-colons", "--show-keys", earlier])).includes(key)
  )
    warn(`the repository had another key. Devices refuse it until they get the new ${PUBLIC_KEY}`);
  return key;
}

/** `apt-ftparchive` takes the architecture from the file's name. @param {string} file */
function poolPath(file) {
  const format = "--showformat=${Package}_${Version}_${Architecture}.deb";
  const name = String(run("dpkg-deb", ["--show", format, file]));
  if (!new RegExp(`^[^/]+_(all|${ARCHITECTURES.join("|")})\\.deb$`).test(name))
    throw new Error(`${file} is not a package for ${ARCHITECTURES.join(" or ")}`);
  // This reads the whole archive, so a truncated package is never signed.
  run("dpkg-deb", ["--contents", file]);
  return `pool/${name}`;
}

/**
 * The rename keeps a web server from sending half a file.
 * @param {string} file
 * @param {string | Buffer} content
 */
function write(file, content) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.tmp`, content);
  renameSync(`${file}.tmp`, file);
}

/**
 * Returns the patches and the index files by their paths, with the signature last.
 * @param {Map<string, string>} pool the file for each path in the repository
 * @param {string} key
 */
function signedIndex(pool, key) {
  const cwd = mkdtempSync(join(tmpdir(), "frond-apt-"));
  /** @type {Map<string, Buffer>} */
  const files = new Map();
  const add = (/** @type {string} */ name, /** @type {Buffer} */ content) => {
    files.set(`${SUITE}/${name}`, content);
    write(join(cwd, SUITE, name), content);
  };
  try {
    mkdirSync(join(cwd, "pool"));
    // For a link with a short target, apt-ftparchive would list the target's path.
    for (const [path, file] of pool) copyFileSync(file, join(cwd, path));
    for (const arch of ARCHITECTURES) {
      const plain = run("apt-ftparchive", ["--arch", arch, "packages", "pool"], { cwd });
      const { list, patches } = addPatches(String(plain), cwd, warn);
      for (const [path, content] of patches) files.set(path, content);
      add(`main/binary-${arch}/Packages`, list);
      add(`main/binary-${arch}/Packages.gz`, gzipSync(list));
    }
    const fields = Object.entries(RELEASE).map(
      ([name, value]) => `--option=APT::FTPArchive::Release::${name}=${value}`,
    );
    add("Release", run("apt-ftparchive", [...fields, "release", SUITE], { cwd }));
    const sign = ["--local-user", key, "--digest-algo", "SHA512", "--output", "-", "--clearsign"];
    add("InRelease", run("gpg", [...sign, join(cwd, SUITE, "Release")]));
    return files;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

/**
 * Writes the patches and the index, and then deletes the patches that it no longer lists.
 * @param {string} folder
 * @param {Map<string, Buffer>} files
 */
function writeIndex(folder, files) {
  for (const [path, content] of files) {
    const target = join(folder, path);
    if (path.startsWith(PATCHES)) {
      console.log(`${path} (${(content.length / 1e6).toFixed(1)} MB)`);
      if (existsSync(target) && content.equals(readFileSync(target))) continue;
    }
    write(target, content);
  }
  const patches = join(folder, PATCHES);
  mkdirSync(patches, { recursive: true });
  for (const name of readdirSync(patches))
    if (isPatchName(name) && !files.has(PATCHES + name)) rmSync(join(patches, name));
}

/**
 * Adds the packages to those in the folder. The folder changes only after the index is signed.
 * @param {{ key: string, url: string, folder: string, packages: string[] }} options with absolute paths
 */
export function writeRepository({ key: keyName, url, folder, packages }) {
  for (const file of ["Release", "InRelease"].map((name) => join(folder, SUITE, name))) {
    if (existsSync(file) && !/^Origin: Frond$/m.test(readFileSync(file, "utf8")))
      throw new Error(`${file} belongs to another repository: choose another folder with --out`);
  }
  const key = signingKey(keyName, folder);
  const added = new Map(packages.map((file) => [poolPath(file), file]));
  const kept = existsSync(join(folder, "pool")) ? readdirSync(join(folder, "pool")) : [];
  const pool = new Map(kept.map((name) => [`pool/${name}`, join(folder, "pool", name)]));
  const index = signedIndex(new Map([...pool, ...added]), key);

  for (const [path, file] of added) {
    const [content, target] = [readFileSync(file), join(folder, path)];
    console.log(`${path} (${Math.round(statSync(file).size / 1e6)} MB)`);
    if (pool.has(path)) {
      // A new modification time would restart the devices' partial downloads.
      if (content.equals(readFileSync(target))) continue;
      warn(`${path} replaces another build. Devices that have this version do not update to it`);
    }
    write(target, content);
  }
  write(join(folder, PUBLIC_KEY), run("gpg", ["--export", key]));
  write(join(folder, "setup/frond.sources"), sourceFile(url));
  for (const name of ["maintenance.sh", "frond-maintenance@.service"]) {
    const example = new URL(`../../examples/fleet/${name}`, import.meta.url);
    write(join(folder, "setup", name), readFileSync(example));
  }
  writeIndex(folder, index);
  console.log(`Signed with ${key}`);
}
