/**
 * Runs the compiled tests.
 *
 *     node scripts/test.mjs           the quick tests, with a short summary
 *     node scripts/test.mjs --slow    the slow tests
 *     node scripts/test.mjs --all     both
 *     node scripts/test.mjs WORD…     every test in the files whose path contains a word, listed
 *
 * A word that starts with `^` matches the start of the path below `test`. With `--quick` or `--slow`, the words
 * choose among the quick or the slow tests.
 * Tests that need other programs (nats-server, nsc, browsers, the executables) or the npm registry run only
 * when a word without these flags names them.
 * `--except=WORD` leaves out the files whose path contains the word. Other flags are passed on to `node --test`.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";

const WITH_OTHERS = [
  "executables",
  "interop",
  "reference",
  "walk-through",
  "chromium/",
  "release/installed",
];
/** These start no programs and keep no global state, so many files share one warmed-up process. */
const SHARING = /^(auth|config|core|jetstream|leaf|monitoring|server|sim|spool|storage|wire)\//;
/** These depend on real time, so they run after all others. */
const ALONE = /^interop\/slow-line/;

const root = fileURLToPath(new URL("../dist/test/", import.meta.url));
// Node starts the files in the order of their names, and these take the longest.
const together = `0-together-${process.pid}`;
process.on("exit", () => rmSync(root + together, { recursive: true, force: true }));
const parts = process.argv.slice(2).filter((a) => !a.startsWith("--"));
const onlySlow = process.argv.includes("--slow");
const isPlain = parts.length === 0 && !onlySlow && !process.argv.includes("--all");
const onlyQuick = isPlain || process.argv.includes("--quick");
const mayNeedOthers = parts.length > 0 && !onlyQuick && !onlySlow;
const flags = process.argv.slice(2).filter((a) => /^--(?!quick$|slow$|all$|except=)/.test(a));
const excepted = process.argv.flatMap((a) => /^--except=(.+)/.exec(a)?.[1] ?? []);
const isSlowFile = (/** @type {string} */ file) => file.endsWith(".slow.test.js");
const hasSlowTests = (/** @type {string} */ file) =>
  isSlowFile(file) || readFileSync(root + file, "utf8").includes("support/slow.js");
const holds = (/** @type {string[]} */ some) => (/** @type {string} */ file) =>
  some.some((part) => `^${file}`.includes(part));
const files = readdirSync(root, { recursive: true, encoding: "utf8" })
  .filter((file) => file.endsWith(".test.js"))
  // The compiler does not delete the output of a renamed file.
  .filter((file) => existsSync(new URL(`../test/${file.replace(/js$/, "ts")}`, import.meta.url)))
  .filter((file) => parts.length === 0 || holds(parts)(file))
  .filter((file) => mayNeedOthers || !holds(WITH_OTHERS)(file))
  .filter((file) => !holds(excepted)(file))
  .filter((file) => (onlySlow ? hasSlowTests(file) : !(onlyQuick && isSlowFile(file))))
  .sort();
if (files.length === 0) {
  console.error(`no test file under dist/test matches ${parts.join(", ")}`);
  process.exit(1);
}
if (isPlain) {
  console.log(
    "Running the quick tests. `bash .ci/run --full` also runs the slow and the interop tests.",
  );
}
const summary = new URL("test-summary.mjs", import.meta.url).href;
if (!flags.some((flag) => flag.startsWith("--test-reporter")))
  flags.push(`--test-reporter=${parts.length === 0 ? summary : "spec"}`);
const cores = availableParallelism();
// More processes than cores, because many tests wait for sockets and timers.
flags.unshift(`--test-concurrency=${2 * cores + 1}`);

/**
 * Writes two files per core that import the given ones. Neighbours take similar time, so they are
 * dealt out in turn.
 * @param {string[]} all
 */
function joined(all) {
  const count = Math.min(all.length, 2 * cores);
  mkdirSync(root + together, { recursive: true });
  return Array.from({ length: count }, (_, i) => {
    const own = all.filter((_file, at) => at % count === i);
    const name = `${together}/${i + 1}.test.js`;
    writeFileSync(`${root}${name}`, own.map((file) => `import "../${file}";\n`).join(""));
    return name;
  });
}

/**
 * @param {string[]} batch
 * @param {"quick" | "slow" | "all"} selection
 * @returns {Promise<number>} the exit code
 */
async function run(batch, selection) {
  if (batch.length === 0) return 0;
  const only = selection === "slow" ? ["--test-only"] : [];
  const paths = batch.map((file) => root + file);
  const child = spawn(process.execPath, ["--test", ...only, ...flags, ...paths], {
    stdio: "inherit",
    env: { ...process.env, FROND_TESTS: selection },
  });
  const [code] = await once(child, "exit");
  return code ?? 1;
}

// Node 20's `--test-only` skips the slow tests inside a suite, so such a file runs whole.
const hasSuites = (/** @type {string} */ file) =>
  /^\s*(describe|suite)\(/m.test(readFileSync(root + file, "utf8"));
const alone = files.filter((file) => ALONE.test(file));
const whole = files.filter((file) => onlySlow && (isSlowFile(file) || hasSuites(file)));
const rest = files.filter((file) => !alone.includes(file) && !whole.includes(file));
// A test that measures the heap collects all garbage, which takes long in a shared process.
const sharing = rest.filter(
  (file) =>
    SHARING.test(file) && !/\/heap\.js"|--expose-gc/.test(readFileSync(root + file, "utf8")),
);
const selection = onlyQuick ? "quick" : onlySlow ? "slow" : "all";
const codes = await Promise.all([
  run([...joined(sharing), ...rest.filter((file) => !sharing.includes(file))], selection),
  run(whole, "all"),
]);
codes.push(await run(alone, selection));
process.exit(codes.find((code) => code !== 0) ?? 0);
