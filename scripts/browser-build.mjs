/**
 * The bundler plugins that make `frond/browser` small. The browser runs the server's engine, and
 * these remove what a page cannot reach, so that the engine needs no indirection for it.
 */
import { readdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import typescript from "@typescript/typescript6";
import { parseAst } from "rolldown/parseAst";
import { camelCase } from "../dist/src/core/contract/limits.js";

/** @typedef {import("rolldown").Plugin} Plugin */
/** @typedef {import("rolldown/utils").ESTree.Node} Node */
/** @typedef {{ start: number, end: number, text: string }} Edit */

const root = fileURLToPath(new URL("..", import.meta.url));
const STAND_INS = `${root}dist/src/browser/stand-ins.js`;

/**
 * Expressions whose value never changes in a page (see `src/browser/options.ts`), listed by value.
 * Each also matches as the end of a longer expression. The bundler removes the dead branches.
 */
const CONSTANTS = Object.entries({
  false: `options.trace options.jetstream options.noStall options.tlsRequired options.tlsVerify
    options.tlsAvailable output.lameDuck kind.carriesManyAccounts`,
  true: "leaf.solicited leaf.isSpoke",
  null: `options.route options.gateway options.websocket link.route link.gateway source.route
    source?.route account.mappedReplies account.mappings account.responses account.observer
    interest.members interest.gateways this.#acceptor m.trace link.publishFilter link.codec
    link.permissions user.permissions`,
  '""': "options.systemAccount options.domain",
}).flatMap(([value, list]) => list.split(/\s+/).map((expression) => ({ expression, value })));

/** Methods for delayed logins, reloads, TLS, S2 and system services. They are made to throw. */
const UNREACHABLE_METHODS = new Set([
  "authenticated",
  "clockSet",
  "closing",
  "reauthorize",
  "refreshLimits",
  "subscribeInternal",
  "tlsEstablished",
  "updateUser",
  "userChanged",
]);

/** The columns of the tables in `core/contract` that only the configuration and the docs read. */
const TABLES = /contract.(limits|link-state)\.js$/;
const UNREAD_COLUMNS =
  /^(unit|min|max|zero|aliases|standard|needsRestart|description|effect|notice|meaning)$/;

/** Functions that only build a table, so that an unused call can be removed. */
export const PURE_FUNCTIONS = ["integer", "namesIn", "struct", "valuesOf"];

/**
 * Each node of a syntax tree, with its parent.
 * @param {unknown} value
 * @param {Node | null} parent
 * @param {[Node, Node | null][]} found
 */
function nodesOf(value, parent = null, found = []) {
  if (typeof value !== "object" || value === null) return found;
  const node = "type" in value ? /** @type {Node} */ (value) : null;
  if (node !== null) found.push([node, parent]);
  for (const part of Object.values(value)) nodesOf(part, node ?? parent, found);
  return found;
}

/** An edit inside an earlier one is skipped. @param {string} code @param {Edit[]} edits */
function edited(code, edits) {
  let result = "";
  let at = 0;
  for (const { start, end, text } of edits.toSorted((a, b) => a.start - b.start || b.end - a.end)) {
    if (start < at) continue;
    result += code.slice(at, start) + text;
    at = end;
  }
  return result + code.slice(at);
}

/** Removes a member of a class or an object. @param {Node} node @param {string} code */
const removalOf = ({ start, end }, code) => ({
  start,
  end: code[end] === "," ? end + 1 : end,
  text: "",
});

/** The name of a member or property, unless it is computed. @param {Node} node */
function nameIn(node) {
  if (!("computed" in node) || node.computed) return null;
  const key = "key" in node ? node.key : "property" in node ? node.property : null;
  return key?.type === "Identifier" ? key : null;
}

/** The names that a statement exports. @param {Node} statement */
function exportsOf(statement) {
  if (statement.type !== "ExportNamedDeclaration") return [];
  const { declaration, specifiers } = statement;
  const declared =
    declaration?.type === "VariableDeclaration" ? declaration.declarations : [declaration];
  return [
    ...declared.map((one) => (one !== null && "id" in one ? one.id : null)),
    ...specifiers.map(({ exported }) => exported),
  ].flatMap((id) => (id?.type === "Identifier" ? id.name : []));
}

/**
 * Removes the private methods that their class no longer calls.
 * @param {string} code
 * @returns {string}
 */
function withoutUnusedPrivateMethods(code) {
  const edits = nodesOf(parseAst(code)).flatMap(([node, parent]) => {
    if (node.type !== "MethodDefinition" || node.key.type !== "PrivateIdentifier") return [];
    const body = code.slice(parent?.start, parent?.end);
    return body.includes(`.#${node.key.name}`) ? [] : removalOf(node, code);
  });
  return edits.length === 0 ? code : withoutUnusedPrivateMethods(edited(code, edits));
}

/**
 * Replaces constants and stand-ins in the core, and shortens its tables. The build fails if one of
 * the replacements matches nothing, so that a rename in the core is noticed.
 * @returns {Plugin}
 */
export function withoutServerParts() {
  const standIns = new Set(parseAst(readFileSync(STAND_INS, "utf8")).body.flatMap(exportsOf));
  const unused = new Set([
    ...standIns,
    ...UNREACHABLE_METHODS,
    ...CONSTANTS.map(({ expression }) => expression),
  ]);
  return {
    name: "without-server-parts",
    transform(code, id) {
      if (!/dist.src.(core|monitoring)./.test(id)) return null;
      const textOf = (/** @type {Node} */ { start, end }) => code.slice(start, end);
      /** @type {Edit[]} */
      const edits = [];
      for (const [node, parent] of nodesOf(parseAst(code))) {
        const { start, end } = node;
        if (node.type === "MemberExpression") {
          const text = `.${textOf(node)}`;
          const constant = CONSTANTS.find(({ expression }) => text.endsWith(`.${expression}`));
          const isWritten = parent?.type === "AssignmentExpression" && parent.left === node;
          if (constant === undefined || isWritten) continue;
          unused.delete(constant.expression);
          edits.push({ start, end, text: constant.value });
        } else if (node.type === "MethodDefinition") {
          const name = nameIn(node)?.name ?? "";
          if (!UNREACHABLE_METHODS.has(name)) continue;
          unused.delete(name);
          edits.push({ ...node.value, text: '() { throw new Error("not in frond/browser"); }' });
        } else if (parent?.type === "ObjectExpression" && TABLES.test(id)) {
          if (UNREAD_COLUMNS.test(nameIn(node)?.name ?? "")) edits.push(removalOf(node, code));
        } else if (node.type === "ExportNamedDeclaration" && node.declaration !== null) {
          const [name = ""] = exportsOf(node);
          if (!standIns.has(name)) continue;
          unused.delete(name);
          const from = JSON.stringify(STAND_INS);
          edits.push({ start, end, text: `import { ${name} } from ${from}; export { ${name} };` });
        }
      }
      return edits.length === 0 ? null : withoutUnusedPrivateMethods(edited(code, edits));
    },
    buildEnd(error) {
      if (error === undefined && unused.size > 0)
        this.error(`nothing in the core matches these replacements: ${[...unused].join(", ")}`);
    },
  };
}

/** The words outside comments. @param {string} code */
const wordsOf = (code) => code.replaceAll(/\/\*\*[^]*?\*\//g, "").match(/[\w$]+/g) ?? [];

/**
 * The words in some of a folder's declaration files.
 * @param {string} folder
 * @param {RegExp} files
 */
const declaredIn = (folder, files = /^/) =>
  readdirSync(folder)
    .filter((file) => files.test(file) && file.endsWith(".d.ts"))
    .flatMap((file) => wordsOf(readFileSync(`${folder}/${file}`, "utf8")));

/**
 * The names that other code shares with the bundle.
 * @param {Set<string>} outer The words of the modules that can use the DOM and the official client.
 */
function foreignNames(outer) {
  const lib = dirname(typescript.getDefaultLibFilePath({}));
  return [
    ...declaredIn(`${root}api`, /^browser/),
    ...declaredIn(lib, /^lib\.es/),
    ...[
      ...declaredIn(lib, /^lib\.dom/),
      ...declaredIn(`${root}node_modules/@nats-io/nats-core/lib`),
      ...declaredIn(`${root}node_modules/@nats-io/nkeys/lib`),
    ].filter((name) => outer.has(name)),
  ];
}

/**
 * Finds the member names that no other code can reach. A name is reachable if it is foreign, occurs
 * in a string, or is the key of an object that might become JSON. The wire's keys are never in
 * camelCase, and stored JSON is written only by the parts that load on demand.
 * @param {{ chunk: import("rolldown").OutputChunk, nodes: [Node, Node | null][] }[]} chunks
 * @param {Set<string>} kept The foreign names. The other reachable names are added.
 */
function internalNames(chunks, kept) {
  /** @type {Set<string>} */
  const declared = new Set();
  /** @type {Map<string, number>} */
  const uses = new Map();
  for (const { chunk, nodes } of chunks) {
    let splitEnd = 0;
    for (const [node, parent] of nodes) {
      const name = nameIn(node)?.name;
      if (name === "split") splitEnd = node.end;
      if (node.type === "Literal" || node.type === "TemplateElement") {
        const text = node.type === "Literal" ? `${node.raw}` : node.value.raw;
        // The minifier turns a list of names into one string that it splits.
        for (const word of text.split(node.end <= splitEnd ? /[^\w$]/ : /["'`]/)) kept.add(word);
      } else if (node.type === "ExportSpecifier" && "name" in node.exported) {
        kept.add(node.exported.name);
      } else if (name === undefined) continue;
      else if (parent?.type === "ClassBody") declared.add(name);
      else if (parent?.type !== "ObjectExpression") uses.set(name, (uses.get(name) ?? 0) + 1);
      else if (chunk.isEntry && /^[a-z]+[A-Z]/.test(name)) declared.add(name);
      // The limits table has the key `max_payload` for the member `maxPayload`.
      else kept.add(name).add(camelCase(name));
    }
  }
  const internal = [...declared].filter((name) => !kept.has(name));
  internal.sort((a, b) => (uses.get(b) ?? 0) - (uses.get(a) ?? 0));
  const free = shortNames((name) => kept.has(name) || uses.has(name) || declared.has(name));
  return { uses, short: new Map(internal.map((name) => [name, free.next().value])) };
}

/**
 * The commonest letters come first, because they compress best.
 * @param {(name: string) => boolean} isTaken
 */
function* shortNames(isTaken) {
  const letters = "etnsirolacuhdfpmgbyvwkxjqzETNSIROLACUHDFPMGBYVWKXJQZ".split("");
  for (const start of ["", ...letters])
    yield* letters.map((end) => start + end).filter((name) => !isTaken(name));
}

/** @param {Node} member @param {boolean} isUnused @param {string} code */
function isRemovable(member, isUnused, code) {
  // A field without a value is assigned in the constructor.
  if (member.type === "PropertyDefinition") return member.value === null;
  // A value with a call may have an effect.
  return (
    isUnused &&
    (member.type === "MethodDefinition" || !code.slice(member.start, member.end).includes("("))
  );
}

/**
 * Shortens internal member names and removes methods that nothing calls. An app's minifier cannot
 * do this, because it does not know which names are public.
 * @returns {Plugin}
 */
export function shortMemberNames() {
  /** @type {Set<string>} */
  const outer = new Set();
  return {
    name: "short-member-names",
    generateBundle(_, files) {
      const chunks = Object.values(files)
        .filter((file) => file.type === "chunk")
        .map((chunk) => ({ chunk, nodes: nodesOf(parseAst(chunk.code)) }));
      for (const [id, { code }] of chunks.flatMap(({ chunk }) => Object.entries(chunk.modules))) {
        // The compiler limits the other layers to ECMAScript's own types.
        if (/dist.src.(browser|server|transports)./.test(id))
          for (const word of wordsOf(code ?? "")) outer.add(word);
      }
      const { uses, short } = internalNames(chunks, new Set(foreignNames(outer)));
      for (const { chunk, nodes } of chunks) {
        const edits = nodes.flatMap(([node]) => {
          const key = nameIn(node);
          if (key === null) return [];
          const text = short.get(key.name);
          const isUnused = text !== undefined && !uses.has(key.name);
          if (isRemovable(node, isUnused, chunk.code)) return removalOf(node, chunk.code);
          if (text === undefined) return [];
          const isShorthand = node.type === "Property" && node.shorthand;
          return { ...key, text: isShorthand ? `${text}:${key.name}` : text };
        });
        chunk.code = edited(chunk.code, edits);
      }
    },
  };
}
