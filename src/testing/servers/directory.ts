/**
 * Temporary directories for tests. They are removed at process exit, not after each test: a server
 * may still be writing there, and a failed hook would stop Node from running the remaining hooks.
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
      // A process that was just killed may still be writing. The OS cleans up temp files later.
    }
  }
});

/** Creates a temporary directory that is removed when this process exits. */
export function directory(): string {
  const path = mkdtempSync(join(tmpdir(), "frond-test-"));
  made.push(path);
  return path;
}
