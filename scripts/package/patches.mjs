/** Makes the patches of an apt repository with `zstd`. docs/internals/formats.md describes their field in the index. */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";

export const PATCHES = "patches/";
/** The newest version gets a patch from this many earlier ones. */
const BASES = 5;

export const isPatchName = (/** @type {string} */ name) => /^frond_.+_to_.+\.zst$/.test(name);

/**
 * @param {string} entry
 * @param {string} name
 */
const field = (entry, name) => new RegExp(`^${name}: (.*)`, "m").exec(entry)?.[1] ?? "";

/**
 * @param {string} a
 * @param {string} b
 */
function newestFirst(a, b) {
  const words = ["--compare-versions", field(a, "Version"), "gt", field(b, "Version")];
  return spawnSync("dpkg", words).status === 0 ? -1 : 1;
}

/**
 * Returns the list with the field `Frond-Patches` in each entry of Frond, and the patches by their paths.
 * @param {string} list the index of one architecture
 * @param {string} cwd the folder that has the pool
 * @param {(text: string) => void} warn
 */
export function addPatches(list, cwd, warn) {
  const entries = list.split("\n\n").filter((entry) => entry.trim() !== "");
  const versions = entries.filter((entry) => field(entry, "Package") === "frond");
  const [newest = "", ...earlier] = versions.toSorted(newestFirst);
  /** @type {Map<string, Buffer>} */
  const patches = new Map();
  let lines = "";
  for (const base of earlier.slice(0, BASES)) {
    const [from, to] = [field(base, "Filename"), field(newest, "Filename")];
    const words = ["-q", "--long=27", "--stdout", `--patch-from=${from}`, to];
    const done = spawnSync("zstd", words, { cwd, maxBuffer: Infinity });
    if (done.status !== 0) {
      const cause = done.error ? "install Debian's package zstd" : String(done.stderr).trim();
      warn(`devices will download the whole of ${to}, because zstd made no patch: ${cause}`);
      break;
    }
    // With another Node or another compression, a patch saves too little.
    if (done.stdout.length > Number(field(newest, "Size")) / 2) continue;
    const name = `frond_${field(base, "Version")}_to_${field(newest, "Version")}`;
    // A device puts the path into a URL as it is.
    const path = `${PATCHES}${name.replaceAll(/[^\w.~-]/g, "_")}_${field(newest, "Architecture")}.zst`;
    const sum = createHash("sha256").update(done.stdout).digest("hex");
    patches.set(path, done.stdout);
    lines += `\n ${field(base, "SHA256")} ${sum} ${done.stdout.length} ${path}`;
  }
  const withField = (/** @type {string} */ entry) =>
    versions.includes(entry) ? `${entry}\nFrond-Patches: 1${entry === newest ? lines : ""}` : entry;
  return { list: Buffer.from(entries.map((entry) => `${withField(entry)}\n\n`).join("")), patches };
}
