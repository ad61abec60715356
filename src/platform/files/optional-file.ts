/** Reads a file that may be missing, and never takes a failure to look for its absence. */
import { readFileSync, statSync } from "node:fs";
import { hasCode } from "../os-error.ts";

/** Returns null if the file is missing. It checks first, because an exception costs more than the read. */
export function readOptionalFile(file: string): string | null {
  const stats = statSync(file, { throwIfNoEntry: false });
  if (stats === undefined) return null;
  // Opening a pipe would block the server.
  if (stats.isFIFO()) throw new Error("is a pipe");
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    if (hasCode(error, "ENOENT")) return null;
    throw error;
  }
}
