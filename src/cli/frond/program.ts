/** Builds and runs the `frond` program: global flags, commands and the exit code. */
import { Command } from "commander";
import { nearestName } from "../../config/nearest-name.ts";
import { loggableLines } from "../../core/index.ts";
import { drainOutput } from "./text/output.ts";
import { CliError, errorText } from "./errors.ts";
import { describeDurationDefaults } from "./flags.ts";
import { addGlobalFlags } from "./global-flags.ts";
import { FROND_VERSION } from "../../runtime/version.ts";

/** Adds one command to the program. */
export type Verb = (program: Command) => void;

/** Builds the program. Each run needs a new one, because Commander keeps its parsed state. */
export function createProgram(verbs: readonly Verb[]): Command {
  const program = new Command("frond")
    .description(
      "A command line client for NATS\n\nPublishes, subscribes, sends and answers requests, and runs benchmarks on any NATS server.",
    )
    .version(FROND_VERSION, "--version", "Print Frond's version")
    .helpOption("-h, --help", "Print the help of this command")
    .helpCommand("help [command]", "Show help of a command")
    .configureOutput({ outputError: (text, write) => write(withoutValues(text)) })
    .showHelpAfterError("(--help lists the arguments and flags)");
  addGlobalFlags(program);
  for (const add of verbs) add(program);
  nameExtraArguments(program);
  describeDurationDefaults(program);
  program.action(() => program.outputHelp());
  return program;
}

/** Exits on an unknown command name, before its flags can be reported as unknown. */
function checkVerb(program: Command, args: readonly string[]): void {
  const [first, second] = program.parseOptions([...args]).operands;
  const word = first === "help" ? second : first;
  const verbs = ["help", ...program.commands.flatMap((verb) => [verb.name(), ...verb.aliases()])];
  if (word === undefined || verbs.includes(word)) return;
  const meant = nearestName(word, verbs);
  const hint = meant === null ? "" : `\n(Did you mean ${meant}?)`;
  program.error(`error: expected command but got "${word}"${hint}`);
}

/** Runs the command in `args` (without node and the script) and returns the exit code. */
export async function runFrond(args: readonly string[], verbs: readonly Verb[]): Promise<number> {
  let code = 0;
  try {
    const program = createProgram(verbs);
    checkVerb(program, args);
    await program.parseAsync([...args], { from: "user" });
    code = Number(process.exitCode ?? 0);
  } catch (error) {
    code = error instanceof CliError ? error.exitCode : 1;
    process.stderr.write(`frond: error: ${errorText(error)}\n`);
  }
  await drainOutput();
  return code;
}

/** Reports a surplus argument by name, as `nats` does, instead of by count. */
function nameExtraArguments(program: Command): void {
  for (const command of program.commands) {
    nameExtraArguments(command);
    const known = command.registeredArguments;
    if (command.commands.length > 0 || known.at(-1)?.variadic === true) continue;
    command.allowExcessArguments().hook("preAction", (_, { args }) => {
      const extra = args[known.length];
      if (extra !== undefined) command.error(`error: unexpected argument ${extra}`);
    });
  }
}

/** Removes the value from an unknown-flag error, because it may be a password. */
function withoutValues(error: string): string {
  return loggableLines(error.replace(/^(error: unknown option '--[^=']*)=.*'/, "$1'"));
}
