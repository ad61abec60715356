/**
 * Finds the members that an expression can have as JSON, including those that appear only during a fault.
 *
 * 1. An object literal, a list or a choice gives the members of its parts.
 * 2. Any other expression gives the members of its type.
 * 3. A type such as `JsonObject` or `object` names no members. The search then continues where the value
 *    was made: in a variable's assignments, a function's results, or a parameter's argument.
 */
import ts from "@typescript/typescript6";

/** The arguments of the calls that the search has entered, by their parameter. */
type Arguments = ReadonlyMap<ts.Node, { readonly node: ts.Node; readonly outer: Arguments }>;

/** The generic types that hold a value, with the position of its type among their arguments. */
const WRAPPERS = new Map<string | undefined, number>(
  Object.entries({ Array: 0, ReadonlyArray: 0, Promise: 0, Generator: 1, Map: 1 }),
);
/** These methods return elements of their list. */
const SELECTIONS = new Set(["filter", "find", "slice", "sort", "toSorted", "toReversed", "at"]);

export function* nodesOf(root: ts.Node): Generator<ts.Node> {
  const all: ts.Node[] = [root];
  for (const node of all) {
    yield node;
    node.forEachChild((child) => void all.push(child));
  }
}

function resultsOf(callee: ts.SignatureDeclaration): ts.Node[] {
  const body = "body" in callee ? callee.body : undefined;
  if (body === undefined || !ts.isBlock(body)) return body ? [body] : [];
  return [...nodesOf(body)]
    .filter(ts.isReturnStatement)
    .filter((node) => ts.findAncestor(node, ts.isFunctionLike) === callee)
    .flatMap(({ expression }) => expression ?? []);
}

/** The expressions whose value a choice, a list or a wrapper passes on, or null for another node. */
function partsOf(node: ts.Node): readonly ts.Node[] | null {
  if (ts.isConditionalExpression(node)) return [node.whenTrue, node.whenFalse];
  if (ts.isArrayLiteralExpression(node)) return node.elements;
  if (ts.isBinaryExpression(node)) {
    const operator = node.operatorToken.getText();
    if (operator === "&&") return [node.right];
    return operator === "??" || operator === "||" ? [node.left, node.right] : [];
  }
  // The function in its second argument makes the items.
  if (ts.isCallExpression(node) && node.expression.getText() === "LazyList.of")
    return node.arguments.slice(1);
  const isWrapper =
    ts.isParenthesizedExpression(node) ||
    ts.isSatisfiesExpression(node) ||
    ts.isSpreadElement(node) ||
    ts.isAwaitExpression(node) ||
    ts.isYieldExpression(node);
  return isWrapper ? (node.expression ? [node.expression] : []) : null;
}

export class Members {
  /** Paths such as `/linkz remotes.rtt.last`. A key that varies is `*`. */
  readonly paths = new Set<string>();
  readonly #checker: ts.TypeChecker;
  /** The nodes and types that the search is inside, which ends it at a recursive one. */
  readonly #open = new Set<ts.Node | ts.Type>();

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker;
  }

  /** Adds the members of an expression, a type's declaration or a function's results. */
  add(label: string, node: ts.Node): void {
    this.#node(`${label} `, node, new Map());
  }

  #member(path: string, name: string): string {
    this.paths.add(path + name);
    return `${path}${name}.`;
  }

  #inside(key: ts.Node | ts.Type, search: () => void): void {
    if (this.#open.has(key)) return;
    this.#open.add(key);
    search();
    this.#open.delete(key);
  }

  #node(path: string, node: ts.Node, args: Arguments): void {
    this.#inside(node, () => {
      const parts = ts.isFunctionLike(node) ? resultsOf(node) : partsOf(node);
      if (parts !== null) for (const part of parts) this.#node(path, part, args);
      else if (ts.isObjectLiteralExpression(node)) this.#literal(path, node, args);
      else if (!this.#type(path, this.#checker.getTypeAtLocation(node), args))
        this.#origin(path, node, args);
    });
  }

  #literal(path: string, { properties }: ts.ObjectLiteralExpression, args: Arguments): void {
    for (const property of properties) {
      if (ts.isSpreadAssignment(property)) this.#node(path, property.expression, args);
      else {
        const { name } = property;
        const keys = ts.isComputedPropertyName(name)
          ? this.#keys(name.expression, args)
          : [name.text];
        const value = ts.isPropertyAssignment(property) ? property.initializer : name;
        for (const key of keys) this.#node(this.#member(path, key), value, args);
      }
    }
  }

  /** The values that a computed key can have. */
  #keys(key: ts.Node, args: Arguments): string[] {
    const declared = this.#checker.getSymbolAtLocation(key)?.valueDeclaration;
    const type = this.#checker.getTypeAtLocation((declared && args.get(declared)?.node) ?? key);
    return (type.isUnion() ? type.types : [type]).map((one) =>
      one.isStringLiteral() ? one.value : "*",
    );
  }

  /** Returns false if the type hides its members. */
  #type(path: string, type: ts.Type, args: Arguments): boolean {
    const { Any, Unknown, NonPrimitive, TypeParameter, Object, Intersection } = ts.TypeFlags;
    if (type.flags & (Any | Unknown | NonPrimitive | TypeParameter)) return false;
    if (/^Json(Object)?$/.test(type.aliasSymbol?.name ?? "")) return false;
    if (type.getCallSignatures().length > 0) return false;
    if (type.isUnion())
      return type.types.map((part) => this.#type(path, part, args)).every(Boolean);
    const position = this.#checker.isTupleType(type) ? -1 : WRAPPERS.get(type.getSymbol()?.name);
    if (position !== undefined) {
      const inner = this.#checker.getTypeArguments(type as ts.TypeReference).at(position);
      return inner === undefined || this.#type(path, inner, args);
    }
    const properties = type.flags & (Object | Intersection) ? type.getProperties() : [];
    // A class, a date or a branded string is not plain data.
    if (properties.some(({ flags }) => flags & ts.SymbolFlags.Method)) return true;
    let isKnown = true;
    this.#inside(type, () => {
      const value = type.flags & Object ? type.getStringIndexType() : undefined;
      if (value !== undefined) isKnown = this.#type(`${path}*.`, value, args);
      for (const property of properties) {
        const below = this.#member(path, property.name);
        if (!this.#type(below, this.#checker.getTypeOfSymbol(property), args))
          this.#symbol(below, property, args);
      }
    });
    return isKnown;
  }

  #origin(path: string, node: ts.Node, args: Arguments): void {
    if (ts.isCallExpression(node)) return this.#call(path, node, args);
    if (ts.isAsExpression(node) || ts.isElementAccessExpression(node))
      return this.#node(path, node.expression, args);
    const symbol = ts.isShorthandPropertyAssignment(node.parent)
      ? this.#checker.getShorthandAssignmentValueSymbol(node.parent)
      : this.#checker.getSymbolAtLocation(node);
    if (symbol !== undefined) this.#symbol(path, symbol, args);
  }

  #symbol(path: string, symbol: ts.Symbol, args: Arguments): void {
    const isAlias = (symbol.flags & ts.SymbolFlags.Alias) !== 0;
    const { declarations = [] } = isAlias ? this.#checker.getAliasedSymbol(symbol) : symbol;
    for (const declared of declarations) {
      const given = args.get(declared);
      if (given !== undefined) this.#node(path, given.node, given.outer);
      else if (ts.isFunctionLike(declared)) this.#node(path, declared, args);
      else if (ts.isShorthandPropertyAssignment(declared)) this.#node(path, declared.name, args);
      else if (ts.isPropertyAssignment(declared)) this.#node(path, declared.initializer, args);
      else if (ts.isVariableDeclaration(declared)) this.#variable(path, declared, args);
    }
  }

  #variable(path: string, declared: ts.VariableDeclaration, args: Arguments): void {
    if (declared.initializer) this.#node(path, declared.initializer, args);
    const name = declared.name.getText();
    for (const node of nodesOf(ts.findAncestor(declared, ts.isBlock) ?? declared)) {
      if (
        ts.isCallExpression(node) &&
        [`${name}.push`, `${name}.set`].includes(node.expression.getText())
      )
        for (const item of node.arguments.slice(-1)) this.#node(path, item, args);
      if (!ts.isBinaryExpression(node) || node.operatorToken.getText() !== "=") continue;
      const { left, right } = node;
      if (left.getText() === name) this.#node(path, right, args);
      else if (ts.isElementAccessExpression(left) && left.expression.getText() === name) {
        for (const key of this.#keys(left.argumentExpression, args))
          this.#node(this.#member(path, key), right, args);
      }
    }
  }

  #call(path: string, call: ts.CallExpression, args: Arguments): void {
    const { expression } = call;
    if (ts.isPropertyAccessExpression(expression) && SELECTIONS.has(expression.name.text))
      return this.#node(path, expression.expression, args);
    const callee = this.#checker.getResolvedSignature(call)?.getDeclaration();
    if (callee?.typeParameters !== undefined) {
      // A generic function, such as `map` or `omit`, passes on its callback's results or its argument.
      const isCallback = (node: ts.Node): boolean =>
        this.#checker.getTypeAtLocation(node).getCallSignatures().length > 0;
      const passed = call.arguments.find(isCallback) ?? call.arguments[0];
      const isKeyed = /(fromEntries|sortedObject)$/.test(expression.getText());
      if (passed !== undefined) this.#node(isKeyed ? `${path}*.` : path, passed, args);
    } else {
      const inner = new Map(args);
      for (const [i, node] of call.arguments.entries()) {
        const parameter = callee?.parameters[i];
        if (parameter !== undefined) inner.set(parameter, { node, outer: args });
      }
      this.#node(path, expression, inner);
    }
  }
}
