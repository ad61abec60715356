/** Finds the values that the option tables mark as paths, in parsed text and in checked options. */
import type { ConfigNode } from "./language/value.ts";
import { type Kind, type PathUse, snakeCase } from "./tables/rows.ts";

type Layout = Pick<Kind<unknown>, "paths" | "schema">;
type Steps = readonly (string | number)[];

export interface NamedPath {
  readonly path: string;
  readonly use: PathUse;
  /** The members and list indexes that lead to it in the options. */
  readonly at: Steps;
}

/** A file's name without a folder. */
export const isBareName = (path: string): boolean => /^\w[\w.-]*$/.test(path);

/** The member that a key sets, in any of its spellings. */
function memberOf({ paths, schema }: Layout, key: string): [string, Layout] | null {
  const isNamed = (member: string, aliases: readonly string[] = []): boolean =>
    key === member || [snakeCase(member), ...aliases].includes(key.toLowerCase());
  for (const [member, { aliases, kind }] of schema?.members ?? [])
    if (isNamed(member, aliases)) return [member, kind];
  for (const [member, use] of typeof paths === "object" ? Object.entries(paths) : [])
    if (isNamed(member)) return [member, { paths: use }];
  return null;
}

/** A copy of checked options, in which `change` has given each path. */
export function mapPaths<T>(
  layout: Layout,
  value: T,
  change: (named: NamedPath) => string,
  at: Steps = [],
): T {
  if (typeof value === "string" && value !== "" && typeof layout.paths === "string")
    return change({ path: value, use: layout.paths, at }) as T;
  if (typeof value !== "object" || value === null || !(layout.schema ?? layout.paths)) return value;
  if (Array.isArray(value))
    return value.map((item: unknown, i) => mapPaths(layout, item, change, [...at, i])) as T;
  const members = Object.entries(value).map(([key, inner]: [string, unknown]) => [
    key,
    mapPaths(memberOf(layout, key)?.[1] ?? {}, inner, change, [...at, key]),
  ]);
  return Object.fromEntries(members) as T;
}

/** As `mapPaths`, for a parsed configuration. */
export function mapPathNodes(
  layout: Layout,
  node: ConfigNode,
  change: (named: NamedPath, node: ConfigNode) => string,
  at: Steps = [],
): ConfigNode {
  const { value } = node;
  if (value.kind === "array") {
    const items = value.items.map((item, i) => mapPathNodes(layout, item, change, [...at, i]));
    return { ...node, value: { ...value, items } };
  }
  if (value.kind === "map") {
    const entries = [...value.entries].map(([key, inner]) => {
      const found = memberOf(layout, key);
      return [
        key,
        found ? mapPathNodes(found[1], inner, change, [...at, found[0]]) : inner,
      ] as const;
    });
    return { ...node, value: { ...value, entries: new Map(entries) } };
  }
  if (value.kind !== "string" || typeof layout.paths !== "string") return node;
  const text = change({ path: value.text, use: layout.paths, at }, node);
  return text === value.text ? node : { ...node, value: { kind: "string", text } };
}
