/** Locates what was recorded of each release: a folder named after its version. */
import { cpSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { directory } from "../../src/testing/servers/directory.ts";

export const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const RECORDS = join(ROOT, "test/release");

export const RELEASES: readonly string[] = readdirSync(RECORDS).filter((name) => /^\d/.test(name));

/** The releases that have a sample of this name. */
export function releasesWith(sample: string): string[] {
  return RELEASES.filter((release) => existsSync(join(RECORDS, release, sample)));
}

/** The lines of one recorded list. */
export function recorded(release: string, list: string): string[] {
  return readFileSync(join(RECORDS, release, `${list}.txt`), "utf8")
    .split(/\r?\n/)
    .filter((line) => line !== "");
}

/** A writable copy of a folder that a release has stored. */
export function copyOf(release: string, folder: string): string {
  const copy = join(directory(), folder);
  cpSync(join(RECORDS, release, folder), copy, { recursive: true });
  return copy;
}
