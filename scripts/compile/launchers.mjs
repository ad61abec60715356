/** The text of the files that start the two commands. */

export const COMMANDS = ["frond", "frond-server"];

/**
 * Before the server handles these signals, they would end the process or open Node's debugger. This
 * handler repeats them until it does.
 */
const HOLD_SIGNALS = `for (const signal of ["SIGHUP", "SIGUSR1"])
  process.on(signal, () => process.listenerCount(signal) > 1 || setTimeout(() => process.emit(signal), 20).unref());`;
const IS_SERVICE = `process.argv[2] === "service" && process.argv[3] === "start"`;

/**
 * Ends a command on an older Node, before a missing feature fails with an error that hides the cause.
 * A launcher is parsed whole, so all of it must be syntax that Node 12 knows. Bun and Deno report the
 * version of some Node, which says little about their features.
 * @param {string} command
 * @param {number} major
 */
export const requireNode = (command, major) =>
  `if (parseInt(process.versions.node) < ${major} && !process.versions.bun && !process.versions.deno) {
  console.error("${command} needs Node ${major} or newer, but " + process.execPath + " is Node " + process.versions.node + ".");
  process.exit(1);
}`;

/**
 * Turns on Node's compile cache for an npm installation. Node's default folder is shared, and whoever
 * creates it can put code there for every other user. Each user therefore gets a private folder. Root
 * also requires that no other user can replace a folder above it. A failed check leaves the cache off.
 */
export const ENABLE_CODE_CACHE = `try {
  const { enableCompileCache } = require("node:module");
  const uid = process.geteuid && process.geteuid();
  if (uid === undefined) enableCompileCache();
  else if (!process.env.NODE_COMPILE_CACHE && process.env.NODE_DISABLE_COMPILE_CACHE === undefined) {
    const { lstatSync, mkdirSync, realpathSync } = require("node:fs");
    const { dirname, join } = require("node:path");
    const isRoots = (path, stats = lstatSync(path)) =>
      stats.uid === 0 && (stats.mode & 0o1000 || !(stats.mode & 0o022)) && (path === "/" || isRoots(dirname(path)));
    const parent = realpathSync.native(require("node:os").tmpdir());
    const folder = join(parent, "node-compile-cache-" + uid);
    if (uid !== 0 || isRoots(parent)) {
      mkdirSync(folder, { recursive: true, mode: 0o700 });
      const stats = lstatSync(folder);
      if (stats.isDirectory() && stats.uid === uid && !(stats.mode & 0o077)) enableCompileCache(folder);
    }
  }
} catch {}`;

/**
 * @param {string} command
 * @param {string[]} preload statements to run before the command's code loads
 */
export function launcher(command, preload = []) {
  const signals = command === "frond-server" ? HOLD_SIGNALS : `if (${IS_SERVICE}) ${HOLD_SIGNALS}`;
  return [signals, ...preload, `require("../cjs/${command}-command.js");\n`].join("\n");
}
