#!/usr/bin/env node
/**
 * The `frond` command, modelled on `nats`. Commands that both have take the same flags, print the
 * same facts and use the same exit codes. They are implemented in `frond/commands/`.
 */
import { Command } from "commander";
import { addGlobalFlags } from "./frond/global-flags.ts";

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

/** Scripts run some verbs once for each message or user, so those start without loading the server. */
function load(verb: string): Promise<{ run: (args: readonly string[]) => Promise<number> }> {
  if (CLIENT_VERB.test(verb)) return import("./frond/client-verbs.ts");
  return verb === "auth" ? import("./frond/auth-verb.ts") : import("./frond/verbs.ts");
}

// If the reader of a pipe exits, exit quietly as if killed by SIGPIPE.
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  process.exit(error.code === "EPIPE" ? 141 : 1);
});
const args = process.argv.slice(2);
// The bundled command is CommonJS, which has no top-level await.
void load(verbOf(args))
  .then(({ run }) => run(args))
  .then((code) => process.exit(code));
