/** Decides whether a folder may take a new or restored service. */
import { existsSync, lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";

/** The names in a folder, without the `lost+found` that the root of an ext4 volume has. */
export const ownNames = (folder: string): string[] =>
  readdirSync(folder).filter((name) => name !== "lost+found");

/** Whether a folder is missing or empty. A new volume of the image has an empty `jetstream`. */
export function isUnused(folder: string): boolean {
  if (!existsSync(folder)) return true;
  return ownNames(folder).every((name) => {
    const path = join(folder, name);
    return name === "jetstream" && lstatSync(path).isDirectory() && isUnused(path);
  });
}
