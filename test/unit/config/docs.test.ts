import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { describeOptions } from "../../../src/config/index.ts";
import { slowTest } from "../../support/slow.ts";
import { repoPath } from "../../support/root.ts";

slowTest("docs/reference/config.md is current", () => {
  // Tests run from `dist`, three folders below the root.
  const script = repoPath("scripts/generate/docs.mjs");
  assert.ok(existsSync(script));
  execFileSync(process.execPath, [script, "--check"], { stdio: "pipe" });
});

test("no name or alias stands for two options", () => {
  for (const { name, options } of describeOptions()) {
    const names = options.flatMap((option) => [option.name, ...option.aliases]);
    assert.equal(new Set(names).size, names.length, name);
  }
});
