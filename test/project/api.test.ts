/** What users of the package may rely on does not change unseen: `node scripts/generate/api.mjs --check` compares the declarations. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { filesBelow, textOf } from "./tree.ts";

test("api/ has one file for each entry point", () => {
  const { exports } = JSON.parse(textOf("package.json")) as { exports: Record<string, unknown> };
  const expected = Object.keys(exports)
    .filter((name) => name !== "./package.json")
    .map((name) => `api/${name === "." ? "frond" : name.slice(2)}.d.ts`);
  deepEqual(filesBelow(["api"], [".d.ts"]), expected.toSorted());
});
