/** The verbs that scripts run for each message or user start without the server's code. */
import { match, ok } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { repoPath } from "../support/root.ts";

const MAX_LOADED_BYTES = 450_000;

/** The output of the packaged command, and the size of the files that it has loaded. */
function run(...words: string[]): { stdout: string; bytes: number } {
  const script = `process.on("exit", () => console.error(
      Object.keys(require.cache).reduce((sum, file) => sum + fs.statSync(file).size, 0)));
    process.argv.splice(1, Infinity, "frond", ...${JSON.stringify(words)});
    require(${JSON.stringify(repoPath("dist/bin/frond.js"))});`;
  const { stdout, stderr } = spawnSync(process.execPath, ["-e", script], { encoding: "utf8" });
  return { stdout, bytes: Number.parseInt(stderr, 10) };
}

test("a client verb loads little code, also after a global flag", () => {
  for (const verb of ["pub", "subscribe", "req", "reply", "rtt", "auth"]) {
    const { stdout, bytes } = run("--user", "fleet", verb, "--help");
    match(stdout, new RegExp(`^Usage: frond ${verb}`));
    ok(bytes < MAX_LOADED_BYTES, `${verb} loads ${bytes} bytes`);
  }
});

test("a flag's value or a later word that looks like a client verb selects none", () => {
  match(run("--user", "pub", "fleet", "--help").stdout, /^Usage: frond fleet/);
  match(run("bench", "pub", "--help").stdout, /^Usage: frond bench pub/);
});
