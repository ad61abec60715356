/** The compiled code that one start leaves to the next. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { ServerProcess, until } from "./server-process.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { slowTest } from "../../support/slow.ts";
import { repoUrl } from "../../support/root.ts";

/** The files that are kept, with the time when each was written. */
function kept(folder: string): string[] {
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return files
    .filter((file) => /\.c?js-\d+-\d+$/.test(file))
    .map((file) => `${file} ${statSync(join(folder, file)).mtimeMs}`);
}

slowTest("the second start of a server takes the code that the first one kept", async (t) => {
  const folder = directory();
  process.env["NODE_COMPILE_CACHE"] = folder;
  const start = async (context: TestContext): Promise<void> => {
    const server = ServerProcess.start(context, ["-a", "127.0.0.1", "-p", "-1"]);
    await server.ready();
    await until("the code of the server and of its command", () => kept(folder).length === 2);
    server.signal("SIGTERM");
    assert.equal(await server.exited(), 0);
  };
  await start(t);
  const first = kept(folder);
  await start(t);
  assert.deepEqual(kept(folder), first);
});

/** Matches neither the call nor the definition of a method named `import`. */
const DYNAMIC_IMPORT = /(?<![.\w])import\s*\((?![\w,]*\)\{)/;

test("no file of the commands uses import(), which fails in code that is loaded this way", () => {
  const folder = repoUrl("dist/cjs/");
  for (const name of readdirSync(folder).filter((file) => file.endsWith(".js")))
    assert.doesNotMatch(readFileSync(new URL(name, folder), "utf8"), DYNAMIC_IMPORT, name);
});
