/**
 * Compiles what has changed, and runs tests.
 *
 *     node scripts/test.mjs           `npm test`: the quick tests of the lower layers, and a few of each other layer
 *     node scripts/test.mjs --rest    the other quick tests
 *     node scripts/test.mjs --quick   all quick tests
 *     node scripts/test.mjs --slow    the slow tests
 *     node scripts/test.mjs --all     the quick and the slow tests
 *     node scripts/test.mjs WORD…     every test in the files whose path contains a word, listed
 *
 * A word that starts with `^` matches the start of the path below `test`. With one of these flags, the words
 * choose among its tests.
 * Tests that need other programs (nats-server, nsc, browsers, the executables) or the npm registry run only
 * when a word without these flags names them.
 * `--except=WORD` leaves out the files whose path contains the word. Other flags are passed on to `node --test`.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { buildFor, chooseFiles, isSlowFile, sourceOf } from "./checks/test-selection.mjs";

const MODES = /** @type {const} */ (["rest", "quick", "slow", "all"]);
/** These start no programs and keep no global state, so many files share one warmed-up process. */
const SHARING =
  /^(unit\/(auth|config|core|jetstream|monitoring|runtime|server|spool|storage|wire)|simulated\/sim)\//;
/** These depend on real time, so they run after all others. */
const ALONE = /^interop\/slow-line/;

const root = fileURLToPath(new URL("../dist/test/", import.meta.url));
const compiled = (/** @type {string} */ file) => file.replace(/\.ts$/, ".js");
// Node starts the files in the order of their names, and these take the longest.
const together = `0-together-${process.pid}`;
process.on("exit", () => rmSync(root + together, { recursive: true, force: true }));

const given = process.argv.slice(2);
const words = given.filter((word) => !word.startsWith("--"));
const excepted = given.flatMap((word) => /^--except=(.+)/.exec(word)?.[1] ?? []);
const flags = given.filter((word) => /^--(?!(rest|quick|slow|all)$|except=)/.test(word));
const mode =
  MODES.find((name) => given.includes(`--${name}`)) ?? (words.length === 0 ? "first" : "named");
const files = chooseFiles(mode, words, excepted);
if (files.length === 0) {
  console.error(`no file below test matches ${words.join(", ")}`);
  process.exit(1);
}

if (words.length === 0) console.log(`Compiling, and then running ${files.length} test files.`);
const build = [fileURLToPath(new URL("build.mjs", import.meta.url)), ...buildFor(files)];
if (spawnSync(process.execPath, build, { stdio: "inherit" }).status !== 0) process.exit(1);

const summary = new URL("checks/test-summary.mjs", import.meta.url).href;
if (!flags.some((flag) => flag.startsWith("--test-reporter")))
  flags.push(`--test-reporter=${words.length === 0 ? summary : "spec"}`);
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
    writeFileSync(root + name, own.map((file) => `import "../${compiled(file)}";\n`).join(""));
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
  const paths = batch.map((file) => root + compiled(file));
  const child = spawn(process.execPath, ["--test", ...only, ...flags, ...paths], {
    stdio: "inherit",
    env: { ...process.env, FROND_TESTS: selection },
  });
  const [code] = await once(child, "exit");
  return code ?? 1;
}

const alone = files.filter((file) => ALONE.test(file));
const whole = files.filter((file) => mode === "slow" && isSlowFile(file));
const rest = files.filter((file) => !alone.includes(file) && !whole.includes(file));
// A test that measures the heap collects all garbage, which takes long in a shared process.
// A file's top-level `beforeEach` would run before the tests of the other files too.
const sharing = rest.filter(
  (file) => SHARING.test(file) && !/\/heap\.ts"|--expose-gc|^beforeEach\(/m.test(sourceOf(file)),
);
const selection = mode === "slow" ? "slow" : mode === "all" || mode === "named" ? "all" : "quick";
const codes = await Promise.all([
  run([...joined(sharing), ...rest.filter((file) => !sharing.includes(file))], selection),
  run(whole, "all"),
]);
codes.push(await run(alone, selection));
if (mode === "first") {
  console.log("`npm test -- --rest` runs the other quick tests.");
  console.log("`bash .ci/run --full` runs all tests and checks, also beside nats-server.");
}
process.exit(codes.find((code) => code !== 0) ?? 0);
