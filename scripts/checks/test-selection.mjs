/** Chooses the test files for the arguments of `test.mjs`, and finds what must be built for them. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { posix } from "node:path";

const FOLDER = new URL("../../test/", import.meta.url);

/** `npm test` runs the quick tests of these. `--rest` runs those of all other files. */
const FIRST = [
  ...["auth", "config", "core", "runtime", "spool", "storage", "wire"].map((f) => `^unit/${f}/`),
  "^simulated/sim/",
  "^unit/browser/options.",
  "^unit/browser/drain-spools.",
  "^unit/cli/frond-links.",
  "^unit/cli/fleet-archive.",
  "^unit/cli/server-flags.",
  "^unit/jetstream/api/streams.",
  "^unit/jetstream/consumer/pull.",
  "^unit/jetstream/stream/publish.",
  "^simulated/lines/fleet-commands.",
  "^unit/monitoring/dashboard.",
  "^unit/monitoring/varz.",
  "^project/layers.",
  "^upgrade/release/entries.",
  "^unit/server/fleet/device.",
  "^unit/server/jetstream/leaf.",
  "^unit/server/mqtt/sessions.",
  "^unit/server/test-servers.",
  "^unit/service/api.",
  "^unit/transports/memory.",
  "^unit/transports/tcp.",
  "^unit/transports/websocket.",
];

/** These need other programs or the npm registry. */
const WITH_OTHERS = ["executables", "interop", "reference", "walk-through", "packaging/installed"];

/** A path that leads to the package's bundles, or to a script that may import any layer. */
const USES_PACKAGE =
  /["'`](dist\/|scripts\/(?!checks\/reference)|bench\/|examples\/|frond["'`/])|\bROOT\b/;

/** @param {string} file A path below `test`. */
export const sourceOf = (file) => readFileSync(new URL(file, FOLDER), "utf8");
export const isSlowFile = (/** @type {string} */ file) => file.endsWith(".slow.test.ts");
const hasSlowTests = (/** @type {string} */ file) =>
  isSlowFile(file) || sourceOf(file).includes("support/slow.ts");
const matches = (/** @type {string} */ file, /** @type {string[]} */ words) =>
  words.some((word) => `^${file}`.includes(word.replace(/^(\.\/)?test\//, "^")));

/** @typedef {"first" | "rest" | "quick" | "slow" | "all" | "named"} Mode */

/**
 * @param {Mode} mode
 * @param {string[]} words
 * @param {string[]} excepted
 * @returns {string[]} paths below `test`
 */
export function chooseFiles(mode, words, excepted) {
  const isInMode = (/** @type {string} */ file) => {
    if (mode === "named") return true;
    if (matches(file, WITH_OTHERS)) return false;
    if (mode === "all") return true;
    if (mode === "slow") return hasSlowTests(file);
    return !isSlowFile(file) && (mode === "quick" || matches(file, FIRST) === (mode === "first"));
  };
  return readdirSync(FOLDER, { recursive: true, encoding: "utf8" })
    .map((file) => file.replaceAll("\\", "/"))
    .filter((file) => file.endsWith(".test.ts"))
    .filter((file) => (words.length === 0 || matches(file, words)) && !matches(file, excepted))
    .filter(isInMode)
    .sort();
}

/**
 * The arguments of `build.mjs`: the files' own projects, unless one of them or of their helpers uses more.
 * @param {string[]} files
 */
export function buildFor(files) {
  const reached = new Set(files);
  for (const file of reached) {
    if (file === "support/root.ts") continue;
    const source = sourceOf(file);
    if (USES_PACKAGE.test(source)) return [];
    for (const [, path = ""] of source.matchAll(/ from "(\.[^"]+\.ts)";$/gm)) {
      const helper = posix.join(posix.dirname(file), path);
      if (!helper.startsWith("..")) reached.add(helper);
    }
  }
  return ["--no-package", ...new Set(files.map(projectOf))];
}

/** @param {string} path A path below `test`. @returns {string} the TypeScript project that contains it */
function projectOf(path) {
  const folder = posix.dirname(path);
  return existsSync(new URL(`${folder}/tsconfig.json`, FOLDER))
    ? `test/${folder}`
    : projectOf(folder);
}
