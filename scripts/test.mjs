/**
 * Runs the compiled tests: `node scripts/test.mjs [name-part…]`. Those whose path holds a part; without one all but
 * those that play with other programs (nats-server, nsc, Go's libraries), which take minutes.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";

const WITH_OTHERS = ["interop", "reference", "walk-through"];
/** They start no programs and keep nothing for themselves, so that many files share a process, which knows its way by then. */
const SHARING = /^(auth|config|core|monitoring|server|sim|wire)\//;
/** They measure real time, such as a line so slow that a pause of a second breaks it. */
const ALONE = /^interop\/slow-line/;

const root = fileURLToPath(new URL("../dist/test/", import.meta.url));
const together = `${root}together`;
rmSync(together, { recursive: true, force: true });
const parts = process.argv.slice(2).filter((a) => !a.startsWith("--"));
const flags = process.argv.slice(2).filter((a) => a.startsWith("--"));
const holds = (/** @type {string[]} */ some) => (/** @type {string} */ file) =>
  some.some((part) => file.includes(part));
const files = readdirSync(root, { recursive: true, encoding: "utf8" })
  .filter((file) => file.endsWith(".test.js"))
  // The compiler leaves what it made of a file that has been renamed.
  .filter((file) => existsSync(new URL(`../test/${file.replace(/js$/, "ts")}`, import.meta.url)))
  .filter(parts.length === 0 ? (file) => !holds(WITH_OTHERS)(file) : holds(parts))
  .sort();
if (files.length === 0) {
  console.error(`no test file under dist/test matches ${parts.join(", ")}`);
  process.exit(1);
}
if (parts.length === 0) {
  const command = `node scripts/test.mjs ${WITH_OTHERS.join(" ")}`;
  console.log(`without tests that take nats-server, nsc or Go: \`${command}\``);
}
// The same reporter on every Node, failures at its end.
if (!flags.some((flag) => flag.startsWith("--test-reporter"))) flags.push("--test-reporter=spec");
const cores = availableParallelism();
// One more than there are cores, as tests also wait.
flags.push(`--test-concurrency=${cores + 1}`);

/**
 * Two files a core that import the others, neighbours apart, as they take alike.
 * @param {string[]} all
 */
function joined(all) {
  const count = Math.min(all.length, 2 * cores);
  mkdirSync(together, { recursive: true });
  return Array.from({ length: count }, (_, i) => {
    const own = all.filter((_file, at) => at % count === i);
    const name = `together/${i + 1}.test.js`;
    writeFileSync(`${root}${name}`, own.map((file) => `import "../${file}";\n`).join(""));
    return name;
  });
}

const others = files.filter((file) => !SHARING.test(file) && !ALONE.test(file));
const batches = [
  [...joined(files.filter((file) => SHARING.test(file))), ...others],
  files.filter((file) => ALONE.test(file)),
];
let code = 0;
for (const batch of batches) {
  if (batch.length === 0) continue;
  const paths = batch.map((file) => root + file);
  const run = spawnSync(process.execPath, ["--test", ...flags, ...paths], { stdio: "inherit" });
  code ||= run.status ?? 1;
}
process.exit(code);
