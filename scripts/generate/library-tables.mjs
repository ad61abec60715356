/** Reads the tables of docs/library/api-reference.md from the declarations in api/. */
import { readFileSync } from "node:fs";
import ts from "@typescript/typescript6";

const text = ["frond", "fleet"]
  .map((name) => readFileSync(new URL(`../../api/${name}.d.ts`, import.meta.url), "utf8"))
  .join("\n");
const source = ts.createSourceFile("frond.d.ts", text, ts.ScriptTarget.Latest, true);

/** @param {string} name */
function declaration(name) {
  const found = source.statements
    .filter(
      (node) =>
        ts.isClassDeclaration(node) ||
        ts.isInterfaceDeclaration(node) ||
        ts.isTypeAliasDeclaration(node),
    )
    .find((node) => node.name?.text === name);
  if (found === undefined) throw new Error(`api/ does not declare ${name}`);
  return found;
}

/** @param {ts.Node} member */
function description(member) {
  const doc = ts.getJSDocCommentsAndTags(member).find(ts.isJSDoc)?.comment;
  return (ts.getTextOfJSDocComment(doc) ?? "").replaceAll(/\{@link (\S+?) ?\}/g, "`$1`");
}

/**
 * The own members of a class or interface. Each must have a comment.
 * @param {string} name
 * @returns {string[][]}
 */
export function memberCells(name) {
  const type = declaration(name);
  if (ts.isTypeAliasDeclaration(type)) throw new Error(`${name} has no members`);
  const rows = [...type.members].flatMap((member, i, members) => {
    if (member.name === undefined || !ts.isIdentifier(member.name)) return [];
    // The first overload describes a method.
    if (members[i - 1]?.name?.getText() === member.name.text) return [];
    const isMethod = ts.isMethodDeclaration(member) || ts.isMethodSignature(member);
    const parameters = isMethod
      ? `(${member.parameters.map((p) => `${p.name.getText()}${p.questionToken ? "?" : ""}`).join(", ")})`
      : "";
    if (description(member) === "")
      throw new Error(`${name}.${member.name.text} needs a doc comment`);
    return [[`\`${member.name.text}${parameters}\``, description(member)]];
  });
  return [["Name", "Description"], ...rows];
}

/**
 * The members of each alternative of a union, through aliases and intersections.
 * @param {ts.Node} node
 * @returns {ts.TypeElement[][]}
 */
function alternatives(node) {
  if (ts.isTypeLiteralNode(node) || ts.isInterfaceDeclaration(node)) return [[...node.members]];
  if (ts.isParenthesizedTypeNode(node) || ts.isTypeAliasDeclaration(node))
    return alternatives(node.type);
  if (ts.isTypeReferenceNode(node)) return alternatives(declaration(node.typeName.getText()));
  if (ts.isUnionTypeNode(node)) return node.types.flatMap(alternatives);
  if (!ts.isIntersectionTypeNode(node)) throw new Error(`not an object type: ${node.getText()}`);
  return node.types
    .map(alternatives)
    .reduce((left, right) => left.flatMap((one) => right.map((other) => [...one, ...other])));
}

/**
 * The events of a union. The comment on an event's `type` describes it.
 * @param {string} name
 * @returns {string[][]}
 */
export function eventCells(name) {
  const rows = alternatives(declaration(name)).map((members) => {
    const fields = members.filter(ts.isPropertySignature);
    const type = fields.find((field) => field.name.getText() === "type");
    if (type?.type === undefined) throw new Error(`an alternative of ${name} has no type`);
    const names = fields.map((field) => field.name.getText());
    const others = names.filter((field) => field !== "type" && field !== "at");
    return [
      type.type.getText().replaceAll('"', "`"),
      others.map((field) => `\`${field}\``).join(", "),
      description(type),
    ];
  });
  return [["`type`", "Fields", "Meaning"], ...rows];
}
