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
 * @param {string} command
 * @param {string[]} preload statements to run before the command's code loads
 */
export function launcher(command, preload = []) {
  const signals = command === "frond-server" ? HOLD_SIGNALS : `if (${IS_SERVICE}) ${HOLD_SIGNALS}`;
  return [signals, ...preload, `require("../cjs/${command}-command.js");\n`].join("\n");
}
