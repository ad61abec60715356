/**
 * Finds the source position of an option after loading, so that a message can point to the line of
 * the rule or option that it concerns.
 */
import type { Place } from "./config-error.ts";
import { type AnySchema, snakeCase } from "./tables/rows.ts";
import { OPTIONS } from "./tables/schema.ts";
import type { ConfigNode } from "./language/value.ts";

/**
 * A member's name (`denyExports`), an index of a list, or a name chosen by the user (of an
 * account).
 */
export type PlaceStep = string | number;

export class ConfigPlaces {
  readonly #root: ConfigNode | null;

  constructor(root: ConfigNode | null) {
    this.#root = root;
  }

  /** The node at a path, or null if it was not configured. */
  node(...steps: readonly PlaceStep[]): ConfigNode | null {
    let node = this.#root;
    let schema: AnySchema | null = asAny(OPTIONS);
    for (const step of steps) {
      if (node === null) return null;
      if (typeof step === "number") {
        // A single value may stand for a list of one.
        if (node.value.kind === "array") node = node.value.items[step] ?? null;
        continue;
      }
      const row: { kind: { schema?: AnySchema } } | undefined = schema?.members.get(step);
      node = child(node, [snakeCase(step), step, ...(schema?.members.get(step)?.aliases ?? [])]);
      if (row !== undefined) schema = row.kind.schema ?? null;
    }
    return node;
  }

  /** The position of the deepest configured part of a path. */
  of(...steps: readonly PlaceStep[]): Place | null {
    for (let length = steps.length; length > 0; length--) {
      const node = this.node(...steps.slice(0, length));
      if (node !== null) return node;
    }
    return null;
  }

  /** The position of a subject in a list, or of the list itself if the subject is not in it. */
  entry(list: ConfigNode | null, subject: string): Place | null {
    if (list?.value.kind !== "array") return list;
    const found = list.value.items.find(
      (item) => item.value.kind === "string" && item.value.text === subject,
    );
    return found ?? list;
  }

  /** Finds the block of the user with this name, token or nkey. */
  user(name: string): ConfigNode | null {
    const blocks = [
      this.node("authorization"),
      this.node("accounts"),
      this.node("leafnodes", "authorization"),
    ];
    for (const block of blocks) {
      const found = block && findUser(block, name);
      if (found !== null) return found;
    }
    return null;
  }

  /** The node of a user's allow or deny list, or of its closest configured ancestor. */
  permission(
    user: ConfigNode,
    direction: "publish" | "subscribe",
    list: "allow" | "deny" | null,
  ): ConfigNode | null {
    const permissions = child(user, ["permissions", "permission", "authorization"]);
    const names = direction === "publish" ? PUBLISH : SUBSCRIBE;
    const rules = permissions && child(permissions, names);
    return (list === null ? null : rules && child(rules, [list])) ?? rules ?? permissions;
  }
}

/** Whether an environment variable has given this option, or a block that contains it. */
export function isFromEnvironment(places: ConfigPlaces, steps: readonly PlaceStep[]): boolean {
  const nodes = steps.map((_, i) => places.node(...steps.slice(0, i + 1)));
  return !nodes.includes(null) && nodes.some((node) => node && "isFromEnvironment" in node.value);
}

const PUBLISH = ["publish", "pub", "import"];
const SUBSCRIBE = ["subscribe", "sub", "export"];

function child(node: ConfigNode, names: readonly string[]): ConfigNode | null {
  if (node.value.kind !== "map") return null;
  for (const [key, value] of node.value.entries) {
    const name = value.path === null ? key.toLowerCase() : snakeCase(key);
    if (names.includes(name) || names.includes(key)) return value;
  }
  return null;
}

function findUser(node: ConfigNode, name: string): ConfigNode | null {
  if (node.value.kind === "array") {
    for (const item of node.value.items) {
      const found = findUser(item, name);
      if (found !== null) return found;
    }
    return null;
  }
  if (node.value.kind !== "map") return null;
  const named = child(node, ["user", "username", "nkey", "token"])?.value;
  if (named?.kind === "string" && named.text === name) return node;
  for (const value of node.value.entries.values()) {
    const found = findUser(value, name);
    if (found !== null) return found;
  }
  return null;
}

function asAny(schema: unknown): AnySchema {
  return schema as AnySchema;
}
