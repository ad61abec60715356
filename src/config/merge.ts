/** Merges a program's changes into a configuration tree, for `server.update`. */
import type { ConfigNode } from "./language/value.ts";
import { type AnySchema, snakeCase } from "./tables/rows.ts";

/** Options whose keys are chosen by the user. A change adds, replaces or removes single entries. */
const NAMED_ENTRIES = new Set([
  "accounts",
  "mappings",
  "resolverPreload",
  "serverMetadata",
  "featureFlags",
  "defaultJsDomain",
]);

type Entries = Map<string, ConfigNode>;

/**
 * A new tree with `change` laid over `base`. Blocks are merged member by member, down to `depth`
 * levels. `null` removes a member. Any other value, a list included, replaces the old one.
 */
export function mergeTrees(
  schema: AnySchema,
  base: ConfigNode | undefined,
  change: ConfigNode,
  depthOf: (member: string) => number = () => Infinity,
): ConfigNode {
  return mergeEntries(
    base,
    change,
    (key) => memberOf(schema, key),
    (member, old, given) => {
      const inner = schema.members.get(member)?.kind.schema;
      const depth = depthOf(member);
      if (depth === 0) return given;
      if (NAMED_ENTRIES.has(member)) return mergeNamed(inner, old, given);
      return inner === undefined ? given : mergeTrees(inner, old, given, () => depth - 1);
    },
  );
}

function mergeNamed(
  schema: AnySchema | undefined,
  base: ConfigNode | undefined,
  change: ConfigNode,
): ConfigNode {
  return mergeEntries(
    base && namesAsMap(base),
    change,
    (key) => key,
    (_, old, given) => (schema === undefined ? given : mergeTrees(schema, old, given)),
  );
}

function mergeEntries(
  base: ConfigNode | undefined,
  change: ConfigNode,
  nameOf: (key: string) => string,
  mergeValue: (name: string, old: ConfigNode | undefined, given: ConfigNode) => ConfigNode,
): ConfigNode {
  if (change.value.kind !== "map") return change;
  const entries: Entries = new Map(base?.value.kind === "map" ? base.value.entries : []);
  for (const [key, given] of change.value.entries) {
    const name = nameOf(key);
    const olds = [...entries].filter(([other]) => nameOf(other) === name);
    for (const [other] of olds) entries.delete(other);
    const isNull = given.value.kind === "foreign" && given.value.value === null;
    // Changed members come last, so `port` overrides an earlier `listen`.
    if (!isNull) entries.set(key, mergeValue(name, olds.at(-1)?.[1], given));
  }
  const replaces = base?.replaces;
  return { ...change, value: { kind: "map", entries }, ...(replaces && { replaces }) };
}

/** `accounts: [A, B]` is short for `accounts: { A: {}, B: {} }`. */
function namesAsMap(node: ConfigNode): ConfigNode {
  if (node.value.kind !== "array") return node;
  const entries: Entries = new Map();
  for (const item of node.value.items) {
    if (item.value.kind !== "string") continue;
    entries.set(item.value.text, { ...item, value: { kind: "map", entries: new Map() } });
  }
  return { ...node, value: { kind: "map", entries } };
}

/** One name for all spellings and aliases of an option. */
function memberOf(schema: AnySchema, key: string): string {
  const spellings = [key.toLowerCase(), snakeCase(key)];
  for (const [name, { aliases }] of [
    ...schema.members,
    ...Object.entries(schema.directives ?? {}),
  ]) {
    if ([snakeCase(name), ...aliases].some((one) => spellings.includes(one))) return name;
  }
  return key;
}
