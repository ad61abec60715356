/** The bundle of `frond/browser` stays small. */
import { ok } from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { repoUrl } from "../../support/root.ts";

/** The target in docs/library/api-reference.md. */
const MAX_GZIPPED_BYTES = 140_000;

test("a page loads no code that only a server needs", async () => {
  const root = repoUrl("");
  const { browserBundle } = await import(new URL("bench/lib/browser-bundle.mjs", root).href);
  const bytes = (await browserBundle(fileURLToPath(root))).gzipped();
  ok(bytes < MAX_GZIPPED_BYTES, `${bytes} bytes; see what src/browser imports`);
});
