#!/usr/bin/env node
/**
 * The `frond` command, modelled on `nats`. Commands that both have take the same flags, print the
 * same facts and use the same exit codes. They are implemented in `frond/commands/`.
 */
import { Command } from "commander";
import { addGlobalFlags } from "./frond/global-flags.ts";

/** Scripts run these once for each message, so they must start without loading the server. */
const CLIENT_VERB = /^(?:pub|publish|reply|req|request|rtt|sub|subscribe)$/;

/** The first word that is neither a global flag nor its value. */
function verbOf(args: readonly string[]): string {
  const program = new Command();
  addGlobalFlags(program);
  // The whole program reports a flag without its value.
  program.configureOutput({ outputError: () => {} }).exitOverride();
  try {
    return program.parseOptions([...args]).operands[0] ?? "";
  } catch {
    return "";
  }
}

// If the reader of a pipe exits, exit quietly as if killed by SIGPIPE.
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  process.exit(error.code === "EPIPE" ? 141 : 1);
});
const args = process.argv.slice(2);
const verbs = CLIENT_VERB.test(verbOf(args))
  ? import("./frond/client-verbs.ts")
  : import("./frond/verbs.ts");
// The bundled command is CommonJS, which has no top-level await.
void verbs.then(({ run }) => run(args)).then((code) => process.exit(code));
