/** `node --test FILE` runs a test from its source, so every module that it can load must exist there. */
import { deepEqual } from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import ts from "@typescript/typescript6";
import { filesBelow, ROOT, textOf } from "./tree.ts";

/** The relative paths that a module imports, or names as a worker or a child process. */
function loadedBy(file: string): string[] {
  const text = textOf(file);
  const imported = ts.preProcessFile(text).importedFiles.map(({ fileName }) => fileName);
  const started = text.matchAll(/new URL\("([^"]+\.[jt]s)", import\.meta\.url\)/g);
  return [
    ...imported.filter((path) => path.startsWith(".")),
    ...[...started].map(([, path = ""]) => path),
  ].map((path) => join(dirname(file), path));
}

test("every module that a test loads exists beside the sources, in a form that Node runs", () => {
  const reached = new Set(filesBelow(["test"], [".test.ts"]));
  const findings: string[] = [];
  for (const file of reached) {
    for (const path of loadedBy(file)) {
      if (!existsSync(join(ROOT, path))) findings.push(`${file}: ${path} does not exist`);
      else if (path.endsWith(".tsx")) findings.push(`${file}: Node cannot run ${path}`);
      else if (path.endsWith(".ts")) reached.add(path);
    }
  }
  deepEqual(findings, []);
});
