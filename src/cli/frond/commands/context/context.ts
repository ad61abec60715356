/** `frond context …`: named sets of connection settings, shared with the `nats` command. */
import { accessSync, constants, statSync } from "node:fs";
import { createInterface } from "node:readline/promises";
import type { Command } from "commander";
import { connect, target } from "../../client/connect.ts";
import { redactedUrl } from "../../../../core/index.ts";
import { editContext } from "./edit.ts";
import type { ContextSettings } from "../../client/context-store.ts";
import { ContextStore, applyGlobals, emptySettings } from "../../client/context-store.ts";
import { embedCredentials } from "../../client/credentials.ts";
import { CliError, errorText } from "../../errors.ts";
import { overridingVariables, readGlobals } from "../../globals.ts";
import { colour, log, outLine, renderColumns, renderTable, toJson } from "../../text/output.ts";

interface SaveOptions {
  description?: string;
  select?: boolean;
  embed?: boolean;
}

export function addContext(program: Command): void {
  const context = program
    .command("context")
    .alias("ctx")
    .description("Save connection settings under a name, shared with the nats command");
  addSaving(context);
  addEditing(context);
  addListing(context);
  addSelecting(context);
  addShowing(context);
}

function addSaving(context: Command): void {
  const withFlags = (command: Command): Command =>
    command
      .option("--description <text>", "A note that 'context ls' shows beside the name")
      .option("--select", "Also use this context from now on")
      .option("--embed", "Store the credentials themselves, instead of the paths of their files");
  const add = withFlags(
    context
      .command("add")
      .aliases(["create", "save"])
      .description("Save the given connection flags in a new or existing context")
      .argument("<name>", "The context's name"),
  );
  add.action(async (name: string) => {
    const store = new ContextStore();
    const { contextName } = readGlobals(add);
    await save(add, name, store.has(name) ? name : contextName);
  });
  const copy = withFlags(
    context
      .command("copy")
      .alias("cp")
      .description("Save a context under a second name, with the given flags applied")
      .argument("<source>", "The existing context")
      .argument("<name>", "The copy's name"),
  );
  copy.action(async (source: string, name: string) => {
    const store = new ContextStore();
    if (!store.has(source)) throw new CliError(`unknown context "${source}"`);
    if (store.has(name)) throw new CliError(`context "${name}" already exist`);
    await save(copy, name, source);
  });
}

async function save(command: Command, name: string, from: string | undefined): Promise<void> {
  const store = new ContextStore();
  const options = command.opts<SaveOptions>();
  const base = from === undefined ? emptySettings() : store.load(from);
  const settings = applyGlobals(base, readGlobals(command));
  if (options.description) settings.description = options.description;
  if (options.embed) embedCredentials(settings);
  store.save(name, settings);
  if (options.select) store.select(name);
  await show(command, name);
}

function addEditing(context: Command): void {
  const edit = context
    .command("edit")
    .alias("vi")
    .description("Open a context's file in the program that $EDITOR names")
    .argument("<name>", "The context's name");
  edit.action(async (name: string) => {
    editContext(new ContextStore(), name);
    await show(edit, name);
  });
}

function addListing(context: Command): void {
  context
    .command("ls")
    .aliases(["list", "l"])
    .description("Print the saved contexts")
    .option("-j, --json", "Print the result as JSON")
    .option("--names", "Print one name per line, and nothing else")
    .action((options: { json?: boolean; names?: boolean }) => {
      const store = new ContextStore();
      const known = store.names().flatMap((name) => {
        try {
          return [{ name, ...store.load(name) }];
        } catch (error) {
          log(`Could not load context ${name}: ${errorText(error)}`);
          return [];
        }
      });
      if (options.json) outLine(toJson(known));
      else if (options.names) for (const { name } of known) outLine(name);
      else if (known.length === 0) outLine("No known contexts");
      else {
        const selected = store.selected();
        const rows = known.map((c) => [c.name === selected ? `${c.name}*` : c.name, c.description]);
        outLine(
          `${renderTable({ title: "Known Contexts", headings: ["Name", "Description"], rows })}\n`,
        );
      }
    });
  context
    .command("rm")
    .alias("remove")
    .description("Delete a saved context")
    .argument("<name>", "The context's name")
    .option("-f, --force", "Do not ask for confirmation")
    .action(async (name: string, options: { force?: boolean }) => {
      const store = new ContextStore();
      if (store.selected() === name) {
        if (!options.force) {
          throw new CliError(
            "cannot remove the selected context, select another one or use the unselect command",
          );
        }
        store.select(undefined);
      }
      if (options.force || (await confirmed(`Really delete context "${name}"`))) store.remove(name);
    });
}

function addSelecting(context: Command): void {
  const select = context
    .command("select")
    .aliases(["switch", "set"])
    .description("Use a context for all commands that have no --context")
    .argument("<name>", "The context's name");
  select.action(async (name: string) => {
    new ContextStore().select(name);
    await show(select, name);
  });
  context
    .command("unselect")
    .description("Stop using the selected context")
    .action(() => {
      const store = new ContextStore();
      const selected = store.selected();
      if (selected === undefined) {
        outLine("No context currently selected");
        return;
      }
      store.select(undefined);
      outLine(`Unselected the "${selected}" context`);
    });
  const previous = context
    .command("previous")
    .alias("-")
    .description("Return to the context that was selected before this one");
  previous.action(async () => {
    const store = new ContextStore();
    const name = store.previous();
    if (name !== undefined) store.select(name);
    await show(previous, name);
  });
}

function addShowing(context: Command): void {
  const info = context
    .command("info")
    .aliases(["show", "v", "view"])
    .description("Print a context's settings")
    .argument("[name]", "The context's name (default: the selected one)")
    .option("-j, --json", "Print the result as JSON")
    .option("--connect", "Also test the settings by connecting to the server");
  info.action(async (name: string | undefined) => {
    await show(info, name, info.opts());
  });
  const validate = context
    .command("validate")
    .description("Check saved contexts for errors")
    .argument("[name]", "The context's name (default: every context)")
    .option("--connect", "Also test the settings by connecting to the server");
  validate.action(async (name: string | undefined) => {
    let faults = 0;
    for (const each of name === undefined ? new ContextStore().names() : [name]) {
      try {
        faults += await show(validate, each, validate.opts());
      } catch (error) {
        faults += 1;
        outLine(`Could not load ${each}: ${colour("red", errorText(error))}\n`);
      }
      outLine();
    }
    if (faults > 0) throw new CliError("validation failed");
  });
}

/** Prints a context and returns the number of problems found in it. */
async function show(
  command: Command,
  given: string | undefined,
  options: { json?: boolean; connect?: boolean } = {},
): Promise<number> {
  const store = new ContextStore();
  const name = given ?? store.selected();
  if (name === undefined) throw new CliError("no default context and no name supplied");
  const settings = store.load(name);
  if (options.json) {
    outLine(toJson({ name, ...settings }));
    return 0;
  }
  const rows = describe(settings);
  rows.push(["Path", store.path(name)]);
  if (settings.color_scheme !== "") rows.push(["Color Scheme", settings.color_scheme]);
  let faults = rows.filter(([, value]) => value.includes("(ERROR)")).length;
  if (options.connect) {
    const problem = await connectionProblem(command, settings);
    if (problem !== undefined) faults += 1;
    rows.push([
      "Connection",
      problem === undefined ? colour("green", "OK") : colour("red", problem),
    ]);
  }
  outLine(`NATS Configuration Context "${name}"\n\n${renderColumns(rows)}`);
  const overrides = overridingVariables();
  if (overrides.length > 0) {
    outLine(
      `${colour("red", "WARNING")}: Shell environment overrides in place using ${overrides.join(", ")}`,
    );
  }
  return faults;
}

/** The table rows of the settings that are set. Passwords and tokens are masked with asterisks. */
function describe(s: ContextSettings): [string, string][] {
  const rows: [string, string][] = [
    ["Description", s.description],
    ["Server URLs", redactedUrl(s.url)],
    ["SOCKS5 Proxy", s.socks_proxy],
    ["Username", s.user],
    ["Password", "*".repeat(s.password.length)],
    ["Token", "*".repeat(s.token.length)],
    ["Credentials", fileState(s.creds)],
    ["User JWT", fileState(s.user_jwt)],
    ["User Seed", fileState(s.user_seed)],
    ["NKey", fileState(s.nkey)],
    ["Certificate", fileState(s.cert)],
    ["Key", fileState(s.key)],
    ["CA", fileState(s.ca)],
    ["TLS First", s.tls_first ? "true" : ""],
    ["JS API Prefix", s.jetstream_api_prefix],
    ["JS Event Prefix", s.jetstream_event_prefix],
    ["JS Domain", s.jetstream_domain],
    ["Inbox Prefix", s.inbox_prefix],
  ];
  return rows.filter(([, value]) => value !== "");
}

/** Describes a reference to a secret, and whether its file is readable. */
function fileState(reference: string): string {
  if (reference === "") return "";
  if (reference.startsWith("data:;base64,")) return "embedded data";
  if (reference.startsWith("op://")) return `${reference} (1Password)`;
  if (reference.startsWith("nsc://")) return `${reference} (nsc)`;
  if (reference.startsWith("env://")) return `${reference} (runtime environment)`;
  const path = reference.replace(/^file:\/\//, "");
  try {
    accessSync(path, constants.R_OK);
    if (statSync(path).isDirectory()) return `${reference} (ERROR)`;
    return `${reference} (OK)`;
  } catch {
    return `${reference} (ERROR)`;
  }
}

async function connectionProblem(
  command: Command,
  settings: ContextSettings,
): Promise<string | undefined> {
  try {
    const { globals } = target(command);
    const link = await connect({ globals, settings });
    await link.close();
    return undefined;
  } catch (error) {
    return errorText(error);
  }
}

async function confirmed(question: string): Promise<boolean> {
  if (!process.stdin.isTTY) {
    throw new CliError(
      "could not obtain confirmation: cannot ask for confirmation without a terminal",
    );
  }
  const prompt = createInterface({ input: process.stdin, output: process.stdout });
  const answer = await prompt.question(`${question} (y/N) `);
  prompt.close();
  return /^y(es)?$/i.test(answer.trim());
}
