/**
 * Lists what this build offers to users, one name a line. A release records the lists with
 * `node scripts/record-release.mjs`, and later builds must keep every line.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import ts from "@typescript/typescript6";
import { Command } from "commander";
import { addGlobalFlags } from "../../src/cli/frond/globals.ts";
import { VERBS } from "../../src/cli/frond/verbs.ts";
import { FLAGS } from "../../src/cli/server/flags.ts";
import { describeOptions } from "../../src/config/index.ts";
import { ROOT } from "./releases.ts";

/** Exported names of `api/`, with their members, parameter positions and literal values. */
function apiNames(): string[] {
  const files = readdirSync(join(ROOT, "api"));
  const program = ts.createProgram(
    files.map((file) => join(ROOT, "api", file)),
    { module: ts.ModuleKind.NodeNext, lib: ["lib.es2023.d.ts"], types: [], strict: true },
  );
  const checker = program.getTypeChecker();
  const isOurs = (symbol: ts.Symbol): boolean =>
    (symbol.declarations ?? []).some(
      (node) => !node.getSourceFile().fileName.includes("node_modules"),
    );
  // A named type has its own lines, so only anonymous types are listed below their user.
  function* describe(path: string, type: ts.Type, isRoot: boolean): Generator<string> {
    if (type.isStringLiteral()) yield `${path} = ${type.value}`;
    const isNamed = type.aliasSymbol !== undefined || type.isClassOrInterface();
    if (isNamed && !isRoot) return;
    if (type.isUnion()) {
      for (const part of type.types) yield* describe(path, part, false);
      return;
    }
    for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
      for (const [i, parameter] of signature.parameters.entries()) {
        yield `${path}(${i})`;
        yield* describe(`${path}(${i})`, checker.getTypeOfSymbol(parameter), false);
      }
    }
    for (const member of type.getProperties().filter(isOurs)) {
      if (member.name.includes("#")) continue;
      const name = `${path}.${member.name.replace(/^__(@\w+)@\d+$/, "$1")}`;
      yield name;
      yield* describe(name, checker.getTypeOfSymbol(member), false);
    }
  }
  return files.flatMap((file) => {
    const source = program.getSourceFile(join(ROOT, "api", file));
    const module = source && checker.getSymbolAtLocation(source);
    return (module ? checker.getExportsOfModule(module) : []).flatMap((exported) => {
      const isAlias = (exported.flags & ts.SymbolFlags.Alias) !== 0;
      const symbol = isAlias ? checker.getAliasedSymbol(exported) : exported;
      const path = `${file.replace(".d.ts", "")} ${exported.name}`;
      if (exported.name === "FROND_VERSION") return [path];
      const types = [checker.getDeclaredTypeOfSymbol(symbol), checker.getTypeOfSymbol(symbol)];
      return [path, ...types.flatMap((type) => [...describe(path, type, true)])];
    });
  });
}

/** Every option of the configuration file by its path, and every alias. */
function optionNames(): string[] {
  const blocks = describeOptions();
  function* below(path: string, block: string): Generator<string> {
    const options = blocks.filter(({ name }) => name === block).flatMap((each) => each.options);
    for (const option of options.filter(({ unsupported }) => !unsupported)) {
      for (const name of [option.name, ...option.aliases]) yield path + name;
      if (option.block !== null) yield* below(`${path}${option.name}.`, option.block);
    }
  }
  return [...below("", "options")];
}

/** Every flag of `frond-server`; every verb, alias, argument position and flag of `frond`. */
function commandNames(): string[] {
  const program = new Command("frond");
  addGlobalFlags(program);
  for (const add of VERBS) add(program);
  function* below(path: string, command: Command): Generator<string> {
    for (const i of command.registeredArguments.keys()) yield `${path} <${i}>`;
    for (const { short, long } of command.options) {
      for (const flag of [short, long]) if (flag !== undefined) yield `${path} ${flag}`;
    }
    for (const verb of command.commands) {
      for (const name of [verb.name(), ...verb.aliases()]) yield `${path} ${name}`;
      yield* below(`${path} ${verb.name()}`, verb);
    }
  }
  const server = FLAGS.flatMap(({ names }) => names.map((name) => `frond-server -${name}`));
  return [...server, ...below("frond", program)];
}

export const SURFACE = { api: apiNames, options: optionNames, commands: commandNames };
