/**
 * In a remote with `config_keys`, a file name without a folder means the file beside the configuration
 * that names it. One signed text then fits devices that keep it in different folders.
 */
import type { ConfigHost } from "../../config-host.ts";
import type { ConfigNode } from "../../language/value.ts";

const FILE_OPTION = /^(credentials|creds|(ca|cert|key)_file)$/i;
const BARE_NAME = /^\w[\w.-]*$/;

function member(node: ConfigNode | undefined, name: string): ConfigNode | undefined {
  if (node?.value.kind !== "map") return undefined;
  return [...node.value.entries].findLast(([key]) => key.toLowerCase() === name)?.[1];
}

export function withManagedFiles(remote: ConfigNode, host: ConfigHost | null): ConfigNode {
  if (host === null || !member(member(remote, "fleet"), "config_keys")?.file) return remote;
  const resolve = (node: ConfigNode, option = ""): ConfigNode => {
    const { value, file } = node;
    if (value.kind === "array")
      return { ...node, value: { ...value, items: value.items.map((item) => resolve(item)) } };
    if (value.kind === "map") {
      const entries = new Map([...value.entries].map(([key, one]) => [key, resolve(one, key)]));
      return { ...node, value: { ...value, entries } };
    }
    if (value.kind !== "string" || !FILE_OPTION.test(option) || !BARE_NAME.test(value.text))
      return node;
    return { ...node, value: { kind: "string", text: host.join(host.dirname(file), value.text) } };
  };
  return resolve(remote);
}
