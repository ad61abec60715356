/** A fleet without fronts gets the files of 0.12.0. `generatedBy` with that release's build has made the record. */
import { deepEqual } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { generatedBy } from "./generated-files.ts";
import { RECORDS, ROOT } from "./releases.ts";

const recorded = JSON.parse(readFileSync(join(RECORDS, "0.12.0/generated-files.json"), "utf8"));

for (const [hosts, hashes] of Object.entries(recorded))
  test(`--hub ${hosts} generates the same bytes as with 0.12.0`, async () => {
    deepEqual(await generatedBy(ROOT, hosts), hashes);
  });
