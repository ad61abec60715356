/** Writes log lines synchronously, so that none are lost when the process exits. */
import { writeSync } from "node:fs";
import type { LineWriter } from "../../runtime/logger.ts";
import { isError } from "../../core/bytes/error-text.ts";

/** Writes the whole text to a file descriptor, blocking while a pipe is full. */
export function writeFully(fd: number, text: string): void {
  const bytes = Buffer.from(text);
  let done = 0;
  while (done < bytes.length) {
    try {
      done += writeSync(fd, bytes, done);
    } catch (error) {
      const code = isError(error) && "code" in error ? error.code : "";
      if (code !== "EAGAIN") throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
    }
  }
}

/**
 * Writes lines to standard error. Errors are ignored, so a closed pipe does not stop the server.
 */
export const STDERR: LineWriter = {
  write(line) {
    try {
      writeFully(2, line);
    } catch {
      // There is nowhere left to report the error.
    }
  },
};
