/** Small programs around libraries that nats-server uses. Need `go` and its module proxy. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { repoPath } from "../../../support/root.ts";

export type GoProgram = { readonly path: string } | { readonly missing: string };

/**
 * The program of a source and its `go.mod`. Built once for each version of them, and kept beside the other references.
 * Throws where it must not be missing.
 */
export function goProgram(name: string, source: string, modules: string): GoProgram {
  const kept = repoPath(`.reference/${name}`);
  const version = createHash("sha256").update(source).update(modules).digest("hex");
  const path = join(kept, version.slice(0, 16));
  if (existsSync(path)) return { path };
  mkdirSync(kept, { recursive: true });
  const directory = mkdtempSync(join(kept, "build-"));
  writeFileSync(join(directory, "main.go"), source);
  writeFileSync(join(directory, "go.mod"), modules);
  const go = (...args: string[]): unknown =>
    execFileSync("go", args, { cwd: directory, stdio: "pipe", timeout: 120_000 });
  try {
    go("mod", "tidy");
    go("build", "-o", "program", ".");
    renameSync(join(directory, "program"), path);
    return { path };
  } catch (error) {
    const missing = `the Go library cannot be built: ${String(error).split("\n")[0]}`;
    if (process.env["FROND_REQUIRE_REFERENCE"] === "1") throw new Error(missing, { cause: error });
    return { missing };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
