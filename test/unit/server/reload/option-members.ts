/** Lists the members of the type `Options` with the compiler, so that none can be forgotten. */
import ts from "@typescript/typescript6";
import { repoPath } from "../../../support/root.ts";

export interface Member {
  /** Such as `leafnodes.remotes.tls.caFile`. A list of blocks adds nothing to the path. */
  readonly path: string;
  /** Values of the member's type. At least two differ. */
  readonly values: readonly unknown[];
}

/** The parser derives all members of these types from one text. */
const ATOMS = new Set(["ServerUrl"]);

/** Values of a type that has no members of its own. A block gives none. */
function valuesOf(checker: ts.TypeChecker, type: ts.Type): unknown[] {
  if (type.flags & ts.TypeFlags.Null) return [null];
  if (type.flags & ts.TypeFlags.Undefined) return [];
  if (type.flags & ts.TypeFlags.Any) return [false, true];
  if (type.flags & ts.TypeFlags.String) return ["a", "b"];
  if (type.flags & ts.TypeFlags.Number) return [100_000, 200_000];
  if (type.flags & ts.TypeFlags.BooleanLiteral) return [checker.typeToString(type) === "true"];
  if (type.isLiteral()) return [type.value];
  if (type.isUnion())
    return type.types
      .flatMap((one) => valuesOf(checker, one))
      .toSorted((a, b) => Number(a === null) - Number(b === null));
  if (type.getCallSignatures().length > 0) return [() => true, () => false];
  const [item, entry] = [type.getNumberIndexType(), type.getStringIndexType()];
  if (item) return valuesOf(checker, item).map((one) => [one]);
  return entry ? valuesOf(checker, entry).map((a) => ({ a })) : [];
}

function blocksOf(type: ts.Type): ts.Type[] {
  if (type.isUnion()) return type.types.flatMap(blocksOf);
  if (!(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection))) return [];
  const item = type.getNumberIndexType();
  if (item) return blocksOf(item);
  return type.getProperties().length > 0 && !ATOMS.has(type.symbol?.name) ? [type] : [];
}

function membersOf(checker: ts.TypeChecker, type: ts.Type, prefix: string): Member[] {
  return blocksOf(type)
    .flatMap((block) => block.getProperties())
    .flatMap((member) => {
      const [path, own] = [prefix + member.name, checker.getTypeOfSymbol(member)];
      const nested = membersOf(checker, own, `${path}.`);
      return nested.length > 0 ? nested : [{ path, values: valuesOf(checker, own) }];
    });
}

export function optionMembers(): Member[] {
  const file = repoPath("src/config/options.ts");
  const program = ts.createProgram([file], {
    module: ts.ModuleKind.NodeNext,
    lib: ["lib.es2025.d.ts"],
    types: [],
    strict: true,
  });
  const checker = program.getTypeChecker();
  const declaration = program
    .getSourceFile(file)
    ?.statements.filter(ts.isInterfaceDeclaration)
    .find(({ name }) => name.text === "Options");
  if (declaration === undefined) throw new Error(`${file} has no interface Options`);
  const byPath = new Map<string, unknown[]>();
  for (const { path, values } of membersOf(checker, checker.getTypeAtLocation(declaration), ""))
    byPath.set(path, [...(byPath.get(path) ?? []), ...values]);
  return [...byPath].map(([path, values]) => ({ path, values }));
}
