/** One variable sets the length of every randomized test. */
import { deepEqual, match, notEqual } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";

const SEEDS = new URL(`../support/seeds${import.meta.url.slice(-3)}`, import.meta.url).href;
const PROGRAM = `import(${JSON.stringify(SEEDS)}).then((m) => console.log(JSON.stringify(m.seedsOf(2))))`;

const run = (seed: string, scale: string) =>
  spawnSync(process.execPath, ["-e", PROGRAM], {
    encoding: "utf8",
    env: { ...process.env, FROND_SEED: seed, FROND_SCALE: scale },
  });

test("the scale multiplies the number of seeds, and leaves at least the first", () => {
  deepEqual(JSON.parse(run("", "").stdout), [1, 2]);
  deepEqual(JSON.parse(run("7", "1.5").stdout), [7, 8, 9]);
  deepEqual(JSON.parse(run("7", "0").stdout), [7]);
});

test("a mistyped scale fails, instead of running no seed", () => {
  const { status, stderr } = run("1", "ten");
  notEqual(status, 0);
  match(stderr, /FROND_SCALE must be a number/);
});
