/** Removes the symbol table and the debug sections from Node's binary, which are a fifth of its size. */
import { spawnSync } from "node:child_process";

/**
 * Returns the path of a stripped copy, or that of the binary itself if no `strip` can make one.
 * @param {string} binary
 * @param {string} arch
 * @param {string} copy
 */
export function stripped(binary, arch, copy) {
  const cpu = arch === "arm64" ? "aarch64" : "x86_64";
  const ofTarget = `${cpu}-linux-gnu-strip`;
  // GNU's plain `strip` fails for a file of another architecture.
  for (const program of [ofTarget, "strip"])
    if (spawnSync(program, ["-o", copy, binary]).status === 0) return copy;
  const name = `binutils-${cpu.replace("_", "-")}-linux-gnu`;
  console.error(
    `warning: without a working ${ofTarget} (Debian's package ${name}), the files for linux-${arch} keep Node's symbols and are larger`,
  );
  return binary;
}
