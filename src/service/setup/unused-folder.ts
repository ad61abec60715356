/** Decides whether a folder may take a new or restored service. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";

/** Whether a folder is missing or empty. A new volume of the image has an empty `jetstream`. */
export function isUnused(folder: string): boolean {
  if (!existsSync(folder)) return true;
  return readdirSync(folder, { withFileTypes: true }).every(
    (entry) =>
      entry.name === "jetstream" && entry.isDirectory() && isUnused(join(folder, entry.name)),
  );
}
