/**
 * Directories of tests. They go when the process ends, not when a test does: servers that write there may end after
 * it, and a hook that fails because of that would keep Node from calling the hooks that end them.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const made: string[] = [];

process.on("exit", () => {
  for (const path of made) {
    try {
      rmSync(path, { recursive: true, force: true, maxRetries: 5 });
    } catch {
      // Somebody who was killed just now still writes there: the system clears such places.
    }
  }
});

/** A new directory, gone once the tests of this process are over. */
export function directory(): string {
  const path = mkdtempSync(join(tmpdir(), "frond-test-"));
  made.push(path);
  return path;
}
