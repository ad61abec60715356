/** Repeats a step of the build only if a file that it read has changed, or its output is missing. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const RECORDS = join(root, "dist/inputs");

/** @param {string[]} files Paths below the root. */
function digestOf(files) {
  const hash = createHash("sha256");
  for (const file of files) {
    const path = join(root, file);
    hash.update(existsSync(path) ? readFileSync(path) : "missing").update("\0");
  }
  return hash.digest("hex");
}

/**
 * @param {string} name
 * @param {string[]} outputs Paths below the root.
 * @param {() => Promise<string[]>} step Returns the paths of the files that it has read.
 */
export async function ifOutdated(name, outputs, step) {
  const record = join(RECORDS, `${name}.json`);
  if (existsSync(record) && outputs.every((path) => existsSync(join(root, path)))) {
    /** @type {{ files: string[], digest: string }} */
    const { files, digest } = JSON.parse(readFileSync(record, "utf8"));
    if (digest === digestOf(files)) return;
  }
  // An interrupted step must not leave the record of its predecessor.
  rmSync(record, { force: true });
  const read = (await step()).map((path) => relative(root, resolve(root, path)));
  // The lock file stands for the installed packages.
  const own = read.filter((path) => !/node_modules|\0/.test(path));
  const files = [...new Set([...own, "package-lock.json"])];
  mkdirSync(RECORDS, { recursive: true });
  writeFileSync(record, JSON.stringify({ files, digest: digestOf(files) }));
}
