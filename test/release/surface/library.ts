/** What the library offers: the declarations in `api/`, and the values that its entry points export. */
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import ts from "@typescript/typescript6";
import { ROOT } from "../releases.ts";

interface Exported {
  /** The name of its file in `api/`. */
  readonly entry: string;
  readonly name: string;
  readonly symbol: ts.Symbol;
}

function declarations(): { checker: ts.TypeChecker; all: Exported[] } {
  const files = readdirSync(join(ROOT, "api"));
  const program = ts.createProgram(
    files.map((file) => join(ROOT, "api", file)),
    { module: ts.ModuleKind.NodeNext, lib: ["lib.es2023.d.ts"], types: [], strict: true },
  );
  const checker = program.getTypeChecker();
  const all = files.flatMap((file) => {
    const source = program.getSourceFile(join(ROOT, "api", file));
    const module = source && checker.getSymbolAtLocation(source);
    return (module ? checker.getExportsOfModule(module) : []).map((exported) => {
      const isAlias = (exported.flags & ts.SymbolFlags.Alias) !== 0;
      const symbol = isAlias ? checker.getAliasedSymbol(exported) : exported;
      return { entry: file.replace(".d.ts", ""), name: exported.name, symbol };
    });
  });
  return { checker, all };
}

/** Exported names of `api/`, with their members, parameter positions and literal values. */
export function apiNames(): string[] {
  const { checker, all } = declarations();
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
  return all.flatMap(({ entry, name, symbol }) => {
    const path = `${entry} ${name}`;
    if (name === "FROND_VERSION") return [path];
    const types = [checker.getDeclaredTypeOfSymbol(symbol), checker.getTypeOfSymbol(symbol)];
    return [path, ...types.flatMap((type) => [...describe(path, type, true)])];
  });
}

/** The functions, classes and constants that a program can both import and require. */
export async function exportNames(): Promise<string[]> {
  const { exports } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const names: string[] = [];
  for (const path of Object.keys(exports).filter((one) => !one.endsWith(".json"))) {
    const entry = `frond${path.slice(1)}`;
    const required = createRequire(import.meta.url)(entry);
    for (const name of Object.keys(await import(entry)))
      if (name !== "default" && required[name] !== undefined) names.push(`${entry} ${name}`);
  }
  return names;
}

export const PROGRAM_HEAD = `/** This program must compile against every later release. \`scripts/record-release.mjs\` wrote its first lines. */
export type Needed<T> = { [K in keyof T]-?: {} extends Pick<T, K> ? never : K }[keyof T];
export declare function some<T>(): T;
`;

/**
 * Statements that stop compiling when an exported union of strings gains a member, or an exported
 * interface gains a required one. The first breaks a program's exhaustive switch, and the second its own objects.
 */
export function typeStatements(): string[] {
  const { checker, all } = declarations();
  const union = (names: string[]): string =>
    names
      .map((name) => JSON.stringify(name))
      .toSorted()
      .join(" | ") || "never";
  return all.flatMap(({ entry, name, symbol }) => {
    if ((symbol.flags & (ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias)) === 0) return [];
    const type = checker.getDeclaredTypeOfSymbol(symbol);
    const named = `import("${entry === "frond" ? entry : `frond/${entry}`}").${name}`;
    if (type.isUnion() && type.types.every((part) => part.isStringLiteral()))
      return `some<${named}>() satisfies ${union(type.types.map(({ value }) => value))};`;
    if (!type.isClassOrInterface() || type.typeParameters !== undefined) return [];
    const needed = type
      .getProperties()
      .filter((one) => !(one.flags & ts.SymbolFlags.Optional) && !one.name.startsWith("__@"));
    return `some<Needed<${named}> & string>() satisfies ${union(needed.map((one) => one.name))};`;
  });
}
