/** Lists the files that a configuration names, and changes their paths. */
import type { ConfigHost } from "./config-host.ts";
import type { Token } from "./language/cursor.ts";
import { parseText } from "./language/parser.ts";
import { tokensOf } from "./language/tokens.ts";
import { type ConfigNode, type ConfigValue, nodeFromPlain } from "./language/value.ts";
import type { Options } from "./options.ts";
import { mapPathNodes, mapPaths, type NamedPath } from "./path-options.ts";
import { OPTIONS } from "./tables/schema.ts";

/** The certificates, keys and credentials that a server with these options reads. */
export function namedFiles(options: Options): NamedPath[] {
  const files: NamedPath[] = [];
  mapPaths({ schema: OPTIONS }, options, (named) => {
    if (named.use === "input") files.push(named);
    return named.path;
  });
  return files;
}

/** As `namedFiles`, without the credentials of disabled remotes. */
export const neededFiles = (options: Options): NamedPath[] =>
  namedFiles(options).filter(
    ({ at }) => at.at(-1) !== "credentials" || !options.leafnodes.remotes[Number(at[2])]?.disabled,
  );

/**
 * Changes the paths in one file's text, and keeps all else. An include is an input with an empty `at`.
 * A path from a variable is changed where that is defined. Throws if the text does not parse.
 */
export function rewritePaths(
  host: ConfigHost,
  file: string,
  change: (named: NamedPath) => string,
): string {
  let text = host.readFile(file);
  const entries = parseText(host, text, file, () => true);
  const root: ConfigNode = { ...nodeFromPlain({}, ""), value: { kind: "map", entries } };
  const paths = new Map<ConfigValue, string>();
  mapPathNodes({ schema: OPTIONS }, root, (named, { value }) => {
    paths.set(value, change(named));
    return named.path;
  });
  const changed = nodesIn(root).filter((node) => node.file === file && paths.has(node.value));
  const tokens = tokensOf(text);
  for (const [i, token] of [...tokens.entries()].toReversed()) {
    // A value has the position of its key.
    const key = token.kind === "string" ? tokens[i - 1] : undefined;
    const node = changed.find(({ line, column }) => line === key?.line && column === key.column);
    const path =
      token.kind === "include"
        ? change({ path: token.text, use: "input", at: [] })
        : node && paths.get(node.value);
    if (path !== undefined && path !== token.text) text = replaced(text, token, path);
  }
  return text;
}

function nodesIn(node: ConfigNode): ConfigNode[] {
  const { value } = node;
  const inner =
    value.kind === "map" ? [...value.entries.values()] : value.kind === "array" ? value.items : [];
  return [node, ...inner.flatMap(nodesIn)];
}

/** A text with escapes stays as it is. */
function replaced(text: string, { text: old, end = 0 }: Token, path: string): string {
  const start = end - old.length;
  if (text.slice(start, end) !== old) return text;
  const quotes = Number(/["']/.test(text.charAt(end)) && text[start - 1] === text[end]);
  return text.slice(0, start - quotes) + JSON.stringify(path) + text.slice(end + quotes);
}
