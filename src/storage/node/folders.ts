/** Facts about a folder: whether it exists, its mount, and whether it belongs to the system. */
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";

/** The path itself, or the closest of its parents that exists. */
export function nearestExisting(path: string): string {
  return existsSync(path) || dirname(path) === path ? path : nearestExisting(dirname(path));
}

const realPath = (path: string): string => (existsSync(path) ? realpathSync(path) : resolve(path));

/** `/data` in the container image, and otherwise null. Its parent is the image's root. */
export function imageVolume(): string | null {
  const volume = process.env["FROND_IMAGE_VOLUME"];
  return volume ? realPath(volume) : null;
}

const SYSTEM_FOLDERS = [
  /^(|boot|dev(\/shm)?|etc|home|media|mnt|opt|proc|root|run(\/lock)?|srv|sys|tmp)$/,
  /^(usr(\/local)?|(usr\/(local\/)?)?(s?bin|etc|include|lib(32|64|exec)?|share|src))$/,
  /^var(\/(backups|cache|lib|local|lock|log|mail|opt|run|spool|tmp))?$/,
];

/** Whether this is one of the standard folders that all programs share. */
export function isSystemFolder(folder: string): boolean {
  return ["/", dirname(imageVolume() ?? "/")]
    .flatMap((root) => [relative(root, folder), relative(root, realPath(folder))])
    .some((path) => SYSTEM_FOLDERS.some((pattern) => pattern.test(path)));
}

/** The mount that holds an existing path, on Linux. `at` ends with a slash. */
export function mountOf(path: string): { at: string; type: string; mode: string } | undefined {
  try {
    const own = `${realpathSync(path)}/`;
    const mounts = [
      ...readFileSync("/proc/self/mounts", "utf8").matchAll(/^\S+ (\S+) (\S+) (r[ow])/gm),
    ]
      .map(([, at = "", type = "", mode = ""]) => ({
        at: join(at.replaceAll("\\040", " "), "/"),
        type,
        mode,
      }))
      .filter(({ at }) => own.startsWith(at));
    return mounts.sort((a, b) => a.at.length - b.at.length).at(-1);
  } catch {
    return undefined;
  }
}
