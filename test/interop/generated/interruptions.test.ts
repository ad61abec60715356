/** Kills each command before each file that it would replace, and repeats it. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { Site } from "./site.ts";

/** Loaded before the command. */
const KILLER = `const fs = require("node:fs");
let left = Number(process.env.RENAMES);
for (const [owner, name] of [[fs, "renameSync"], [fs.promises, "rename"]]) {
  const rename = owner[name];
  owner[name] = (...paths) => (left-- === 0 ? process.kill(process.pid, "SIGKILL") : rename(...paths));
}`;

/** Calls `check` after each kill, and ends when the command finishes unharmed. */
function killAtEachStep(
  site: Site,
  command: (step: number) => string,
  check: (step: number) => void,
): void {
  site.write("killer.cjs", KILLER);
  for (let step = 0; ; step++) {
    const { code, text } = site.shell(
      `export RENAMES=${step} NODE_OPTIONS='-r ./killer.cjs'; ${command(step)}; true`,
    );
    if (code === 0) return ok(step > 3);
    equal(code, 137, text);
    check(step);
  }
}

test("an interrupted create keeps its keys, and its repeat completes the fleet", async (t) => {
  const site = await Site.create(t, "");
  const keys = () => site.shell("sha256sum acme/*.{pem,key,creds}").stdout.split("\n");
  killAtEachStep(
    site,
    () => `rm -rf acme .config .data; ${site.createCommand()}`,
    () => {
      const before = keys();
      ok(!site.run(site.createCommand()).includes("warning"));
      const after = keys();
      deepEqual(
        before.filter((line) => !after.includes(line)),
        [],
      );
      match(site.run("tar -xOf acme/hubs/localhost.tar accounts.conf"), /# SYSTEM.*# acme/s);
    },
  );
});

test("the hub accepts a device after an interrupted issue or install", async (t) => {
  const site = await Site.create(t);
  await site.startHub();
  killAtEachStep(
    site,
    (step) => `frond fleet issue acme pump-${step}`,
    (step) => {
      site.run(`frond fleet issue acme pump-${step}`);
      match(site.install(`pump-${step}`), /accepted/);
    },
  );
  killAtEachStep(
    site,
    () => "rm -r pump-0; frond fleet install acme/devices/pump-0.tar --dir pump-0",
    () => match(site.install("pump-0"), /accepted/),
  );
});
