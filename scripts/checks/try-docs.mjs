/**
 * Follows pages of the manual as a new user would, each in an empty folder beside the clone:
 * `node scripts/checks/try-docs.mjs [--executables FOLDER] [PAGE…]`. The ports that the pages name must be
 * free. With `--executables`, the commands are those of `npm run package`, and Node is not on the PATH.
 * `--only installing` selects the pages that install packages, which needs a registry and rebuilds
 * the clone's bundles. `--only others` selects the rest, and `--list` only prints the selection.
 *
 * - A block whose first line is `# name.conf` is saved under that name.
 * - A `js` block is run as a program, and an `sh` block by bash. Both must exit with 0.
 * - An `sh fails` block must exit with 1.
 * - An `sh background` block keeps running until the page ends.
 * - An `sh` block for a machine at example.com is left to `test/packaging/systemd-fleet-executables.test.ts`.
 * - A `text` block lists lines that the block before it must print.
 */
import { spawn } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { homedir, tmpdir } from "node:os";
import { delimiter, dirname, join, resolve as absolute } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { referenceCli, referenceServer } from "./reference.mjs";
import { COMMANDS } from "../compile/launchers.mjs";

/** @typedef {{ kind: string, text: string }} Block */

/** The pages, and which of their blocks to run. */
const PAGES = {
  // CI runs the two commands that start with `npm ci` in the clone itself.
  "README.md": (/** @type {Block} */ { text }) => !text.startsWith("npm ci"),
  "docs/tutorial.md": () => true,
  "docs/fleets/fleets.md": () => true,
  "docs/links/roster.md": () => true,
  // The later commands need other servers, a backup folder or the operator's offline key.
  "docs/server/global-service.md": (/** @type {Block} */ { text }) =>
    !/--hub |\/backups\/|--operator-key /.test(text),
  // runners.mjs runs the commands for bundlers, Bun and Deno.
  "docs/library/api.md": (/** @type {Block} */ { kind }) => kind !== "sh",
  "docs/library/api-reference.md": () => true,
  "docs/links/link-reference.md": () => true,
  "docs/server/auth.md": () => true,
  "docs/server/clusters.md": (/** @type {Block} */ { kind }) => kind === "js",
  "docs/server/mqtt-reference.md": (/** @type {Block} */ { kind }) => kind === "js",
};
const OTHER_MACHINE = /(--hub|-h) \S+\.example\.com/;
const TIMEOUT_MS = 180_000;
/** A person takes a moment between two commands, in which a reload completes. */
const PAUSE_MS = 1000;

const root = fileURLToPath(new URL("../..", import.meta.url));
const {
  values: { executables, only, list },
  positionals: pages,
} = parseArgs({
  allowPositionals: true,
  options: { executables: { type: "string" }, only: { type: "string" }, list: { type: "boolean" } },
});

/** Links the executables and the system's programs except Node into a folder. @param {string} bin */
function linkExecutables(bin) {
  for (const name of COMMANDS) symlinkSync(absolute(String(executables), name), join(bin, name));
  const others = readdirSync("/usr/bin").filter((name) => !/^(node|np[mx]|frond)/.test(name));
  for (const name of others) symlinkSync(join("/usr/bin", name), join(bin, name));
}

/**
 * A new user's folder and environment. Pages that do not install Frond themselves get links to it.
 * @param {string} home
 * @param {Block[]} blocks
 */
function newUser(home, blocks) {
  const cwd = join(home, "project");
  mkdirSync(join(cwd, "node_modules"), { recursive: true });
  symlinkSync(root, join(home, "frond"));
  mkdirSync(join(home, "global", "bin"), { recursive: true });
  if (executables) {
    linkExecutables(join(home, "global", "bin"));
  } else if (!blocks.some(({ text }) => text.startsWith("npm install"))) {
    symlinkSync(root, join(cwd, "node_modules", "frond"));
    mkdirSync(join(cwd, "node_modules", "@nats-io"));
    for (const client of ["node_modules/@nats-io/jetstream", "node_modules/@nats-io/kv"])
      symlinkSync(join(root, client), join(cwd, client));
    for (const name of COMMANDS)
      symlinkSync(join(root, "dist", "bin", `${name}.js`), join(home, "global", "bin", name));
  }
  const tools = [referenceCli, referenceServer].map((find) =>
    dirname(String(find({ install: true }))),
  );
  const env = {
    ...process.env,
    PATH: [
      join(home, "global", "bin"),
      ...tools,
      ...(executables ? [] : [process.env["PATH"]]),
    ].join(delimiter),
    HOME: home,
    npm_config_userconfig: process.env["npm_config_userconfig"] ?? join(homedir(), ".npmrc"),
    npm_config_cache: process.env["npm_config_cache"] ?? join(homedir(), ".npm"),
    XDG_CONFIG_HOME: join(home, "config"),
    XDG_DATA_HOME: join(home, "data"),
    npm_config_prefix: join(home, "global"),
  };
  return { cwd, env };
}

/**
 * Runs one block until it exits or, in the background, until it has printed what is expected.
 * @param {Block} block
 * @param {string[]} expected
 * @param {ReturnType<typeof newUser>} user
 * @param {number[]} groups collects the process groups to stop
 */
async function run({ kind, text }, expected, user, groups) {
  if (kind === "js") writeFileSync(join(user.cwd, "app.mjs"), text);
  const command = kind === "js" ? "node app.mjs" : text;
  const signalledPids = [...text.matchAll(/--signal term=(\S+)/g)].map(([, file = ""]) =>
    Number(readFileSync(join(user.cwd, file), "utf8")),
  );
  const child = spawn("bash", ["-ec", command], {
    ...user,
    detached: true,
    stdio: ["ignore", "pipe", "pipe"],
  });
  if (child.pid !== undefined) groups.push(child.pid);
  let output = "";
  const missing = () => expected.filter((line) => !output.includes(line));
  /** @type {Promise<string | null>} */
  const outcome = new Promise((resolve) => {
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (chunk) => {
        output += chunk;
        if (kind === "sh background" && missing().length === 0) resolve(null);
      });
    }
    child.on("close", (code) => {
      if (code !== (kind === "sh fails" ? 1 : 0)) resolve(`exited with ${code}`);
      else resolve(missing().length === 0 ? null : `did not print ${missing().join(", ")}`);
    });
  });
  const failure = await Promise.race([outcome, sleep(TIMEOUT_MS, "timed out", { ref: false })]);
  if (failure !== null) throw new Error(`${text}\n${failure}:\n${output}`);
  await Promise.all(signalledPids.map(waitForExit));
  if (kind !== "js") await sleep(PAUSE_MS);
}

/** A server keeps its ports and its store until it has exited. @param {number} pid */
async function waitForExit(pid) {
  for (const end = performance.now() + TIMEOUT_MS; performance.now() < end; await sleep(50)) {
    try {
      process.kill(pid, 0);
    } catch {
      return;
    }
  }
  throw new Error(`process ${pid} did not exit`);
}

/** @param {string} page @param {(block: Block) => boolean} wanted */
async function follow(page, wanted) {
  const markdown = readFileSync(join(root, page), "utf8");
  const blocks = [...markdown.matchAll(/^```(.*)\n([\s\S]*?)^```$/gm)]
    .map(([, kind = "", text = ""]) => ({ kind, text }))
    .filter(({ kind, text }) => kind !== "sh" || !OTHER_MACHINE.test(text))
    .filter((block) => wanted(block) && !(executables && block.text.startsWith("npm ")));
  const home = mkdtempSync(join(tmpdir(), "frond-docs-"));
  /** @type {number[]} */
  const groups = [];
  try {
    const user = newUser(home, blocks);
    for (const [i, block] of blocks.entries()) {
      const file = /^# (\S+\.conf)\n/.exec(block.text)?.[1];
      if (file !== undefined) writeFileSync(join(user.cwd, file), block.text);
      if (!["js", "sh", "sh fails", "sh background"].includes(block.kind)) continue;
      const next = blocks[i + 1];
      await run(block, next?.kind === "text" ? next.text.trim().split("\n") : [], user, groups);
    }
  } finally {
    for (const group of groups) {
      try {
        process.kill(-group, "SIGKILL");
      } catch {
        // The block has already exited.
      }
    }
    await sleep(PAUSE_MS);
    rmSync(home, { recursive: true, force: true });
  }
}

const kindOf = (/** @type {string} */ page) =>
  /^[\w./ -]*(npm|pip3?) install/m.test(readFileSync(join(root, page), "utf8"))
    ? "installing"
    : "others";
const chosen = Object.entries(PAGES)
  .filter(([page]) => pages.length === 0 || pages.includes(page))
  .filter(([page]) => only === undefined || only === kindOf(page));
if (list) {
  console.log(chosen.map(([page]) => page).join("\n"));
  process.exit(0);
}
let failed = 0;
for (const [page, wanted] of chosen) {
  await follow(page, wanted).catch((error) => {
    failed++;
    console.log(`${page}:\n${error.message}\n`);
  });
}
console.log(`pages: ${chosen.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 && chosen.length > 0 ? 0 : 1;
