/**
 * Runs `test/upgrade/release/alternation.ts` and the rollback of `sample-kept.ts` with an earlier commit, which is built from the git history once.
 *
 *     node scripts/checks/rollback.mjs [COMMIT]     the default is the previous release
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { commitSide } from "../../bench/lib/servers.mjs";

/** @type {Record<string, { commit: string }>} */
const releases = JSON.parse(
  readFileSync(new URL("../../test/upgrade/release/releases.json", import.meta.url), "utf8"),
);
const commit = process.argv[2] ?? Object.values(releases).at(-1)?.commit ?? "";
const { root, version } = commitSide(commit, process.execPath, []);
/** @type {{ StreamCatalog: unknown }} */
const { StreamCatalog } = await import(
  pathToFileURL(`${root}/dist/src/jetstream/store/index.js`).href
);
/** @type {{ alternate: (catalog: unknown) => number }} */
const { alternate } = await import(
  new URL("../../dist/test/upgrade/release/alternation.js", import.meta.url).href
);
console.log(`${alternate(StreamCatalog)} rollbacks to ${version} kept all messages`);
/** @type {{ startServer: unknown }} */
const { startServer } = await import(pathToFileURL(`${root}/dist/src/server/index.js`).href);
/** @type {{ rollBackKept: (dir: string, start: unknown) => Promise<void> }} */
const { rollBackKept } = await import(
  new URL("../../dist/test/upgrade/release/sample-kept.js", import.meta.url).href
);
const dir = mkdtempSync(join(tmpdir(), "frond-rollback-"));
await rollBackKept(dir, startServer).finally(() => rmSync(dir, { recursive: true }));
console.log(`${version} sent no kept message again`);
