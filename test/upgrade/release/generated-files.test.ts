/** A snapshot of the files that `frond fleet create` writes, because each change makes users install or push them. */
import { deepEqual } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { generatedBy } from "./generated-files.ts";
import { RECORDS, ROOT } from "./releases.ts";

const FILE = join(RECORDS, "generated-files.json");

test("a fleet's generated files match their snapshot, which UPDATE_SNAPSHOTS=1 rewrites", async () => {
  const recorded = (): object => JSON.parse(readFileSync(FILE, "utf8"));
  const present: Record<string, unknown> = {};
  for (const hosts of Object.keys(recorded())) present[hosts] = await generatedBy(ROOT, hosts);
  if (process.env["UPDATE_SNAPSHOTS"] === "1")
    writeFileSync(FILE, `${JSON.stringify(present, null, 2)}\n`);
  deepEqual(present, recorded());
});
