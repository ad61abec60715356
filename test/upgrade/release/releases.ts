/**
 * Locates what was recorded: the names of all releases in `names`, and each release's sample
 * stores in a folder named after its version. A sample store is packed into one file, because its paths
 * are too long for Git for Windows.
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { directory } from "../../../src/testing/servers/directory.ts";
import { ROOT } from "../../support/root.ts";

export { ROOT };
export const RECORDS = join(ROOT, "test/upgrade/release");
/** A packed folder is a JSON object of paths and their content in base64. */
const PACKED = ".files.json";

export const RELEASES: readonly string[] = readdirSync(RECORDS).filter((name) => /^\d/.test(name));

/** The newest recorded release, with which a fleet of this build must work. */
export const PREVIOUS_RELEASE: string =
  Object.keys(JSON.parse(readFileSync(join(RECORDS, "releases.json"), "utf8"))).at(-1) ?? "";

/** The releases that have a sample of this name. */
export function releasesWith(sample: string): string[] {
  return RELEASES.filter((release) =>
    [sample, sample + PACKED].some((name) => existsSync(join(RECORDS, release, name))),
  );
}

export const listFile = (list: string): string => join(RECORDS, "names", `${list}.txt`);

/** The names of one kind that any release has had. */
export function recorded(list: string): string[] {
  if (!existsSync(listFile(list))) return [];
  return readFileSync(listFile(list), "utf8")
    .split(/\r?\n/)
    .filter((line) => line !== "");
}

/** A writable copy of a folder that a release has stored. */
export function copyOf(release: string, folder: string): string {
  const copy = join(directory(), folder);
  const source = join(RECORDS, release, folder);
  if (existsSync(source)) {
    cpSync(source, copy, { recursive: true });
    return copy;
  }
  const files: Record<string, string> = JSON.parse(readFileSync(source + PACKED, "utf8"));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(copy, path)), { recursive: true });
    writeFileSync(join(copy, path), content, "base64");
  }
  return copy;
}

/** The relative paths of all files below a folder, sorted. */
export function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => statSync(join(folder, path)).isFile())
    .map((path) => path.replaceAll("\\", "/"))
    .toSorted();
}

/** Replaces a folder by the one file that `copyOf` unpacks. */
export function pack(folder: string): void {
  const files = filesIn(folder).map((path) => [path, readFileSync(join(folder, path), "base64")]);
  writeFileSync(folder + PACKED, `${JSON.stringify(Object.fromEntries(files), null, 1)}\n`);
  rmSync(folder, { recursive: true });
}

/** The fields that a release recorded. A later build may add more. */
export const fieldsOf = (row: object | undefined, like: object): Record<string, unknown> =>
  Object.fromEntries(Object.entries(row ?? {}).filter(([key]) => key in like));
