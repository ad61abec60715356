/** The program of each release, `program.mts`, compiles against today's declarations. */
import { equal } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { directory } from "../../src/testing/servers/directory.ts";
import { copyOf, RELEASES, ROOT } from "./releases.ts";

const compilerOptions = {
  strict: true,
  module: "preserve",
  target: "es2023",
  noEmit: true,
  types: ["node"],
  typeRoots: [join(ROOT, "node_modules/@types")],
  skipLibCheck: true,
  paths: {
    frond: ["./api/frond.d.ts"],
    "frond/*": ["./api/*.d.ts"],
    "@nats-io/*": [join(ROOT, "node_modules/@nats-io/*")],
  },
};

/** TypeScript 7 is a native program, and most users still have the one in JavaScript. */
const COMPILERS = ["typescript/bin/tsc", "@typescript/typescript6/bin/tsc6"];

for (const compiler of COMPILERS) {
  test(`the programs of all releases compile with ${compiler}`, () => {
    const dir = directory();
    cpSync(join(ROOT, "api"), join(dir, "api"), { recursive: true });
    for (const release of RELEASES) {
      const program = readFileSync(copyOf(release, "program.mts"), "utf8");
      writeFileSync(join(dir, `${release}.mts`), program.replaceAll(/^.* \/\/ upgrade: /gm, ""));
    }
    writeFileSync(join(dir, "tsconfig.json"), JSON.stringify({ compilerOptions }));
    const tsc = join(ROOT, "node_modules", compiler);
    const { status, stdout, stderr } = spawnSync(process.execPath, [tsc, "-p", dir]);
    equal(status, 0, String(Buffer.concat([stdout, stderr])));
  });
}
