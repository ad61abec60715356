#!/usr/bin/env node
/**
 * The `frond` command, modelled on `nats`. Commands that both have take the same flags, print the
 * same facts and use the same exit codes. They are implemented in `frond/commands/`.
 */
import { runFrond } from "./frond/program.ts";

// If the reader of a pipe exits, exit quietly as if killed by SIGPIPE.
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  process.exit(error.code === "EPIPE" ? 141 : 1);
});
// The bundled command is CommonJS, which has no top-level await.
void runFrond(process.argv.slice(2)).then((code) => process.exit(code));
