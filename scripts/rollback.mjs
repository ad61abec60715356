/**
 * Runs `test/release/alternation.ts` with an earlier commit, which is built from the git history once.
 *
 *     node scripts/rollback.mjs [COMMIT]     the default is 0.6.0, the last release without table files
 */
import { pathToFileURL } from "node:url";
import { commitSide } from "../bench/lib/servers.mjs";

const { root, version } = commitSide(process.argv[2] ?? "060b5273", process.execPath, []);
/** @type {{ StreamCatalog: unknown }} */
const { StreamCatalog } = await import(
  pathToFileURL(`${root}/dist/src/jetstream/store/index.js`).href
);
/** @type {{ alternate: (catalog: unknown) => number }} */
const { alternate } = await import(
  new URL("../dist/test/release/alternation.js", import.meta.url).href
);
console.log(`${alternate(StreamCatalog)} rollbacks to ${version} kept all messages`);
