/**
 * In a remote with `config_keys`, a file name without a folder means the file beside the configuration
 * that names it. One signed text then fits devices that keep it in different folders.
 */
import type { ConfigHost } from "../../config-host.ts";
import type { ConfigNode } from "../../language/value.ts";
import { isBareName, mapPathNodes } from "../../path-options.ts";
import type { AnySchema } from "../rows.ts";

function member(node: ConfigNode | undefined, name: string): ConfigNode | undefined {
  if (node?.value.kind !== "map") return undefined;
  return [...node.value.entries].findLast(([key]) => key.toLowerCase() === name)?.[1];
}

export function withManagedFiles(
  schema: AnySchema,
  remote: ConfigNode,
  host: ConfigHost | null,
): ConfigNode {
  if (host === null || !member(member(remote, "fleet"), "config_keys")?.file) return remote;
  return mapPathNodes({ schema }, remote, ({ path, use }, { file }) =>
    use === "input" && isBareName(path) ? host.join(host.dirname(file), path) : path,
  );
}
