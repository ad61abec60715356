/**
 * The digest of a configuration: SHA-256 of the parsed map as JSON with sorted keys and a newline.
 *
 * It must equal nats-server's, so text is escaped and numbers are written as Go's encoder does.
 */
import type { ConfigHost } from "../config-host.ts";
import type { ConfigNode, ConfigValue } from "./value.ts";
import { goJson } from "../../core/index.ts";

/** `sha256:<hex>`. */
export function digestOf(host: ConfigHost, entries: ReadonlyMap<string, ConfigNode>): string {
  return `sha256:${host.sha256(`${canonicalJson({ kind: "map", entries })}\n`)}`;
}

/** The JSON text the digest is taken of, without the newline. */
export function canonicalJson(value: ConfigValue): string {
  if (value.kind === "string") return goJson(value.text);
  if (value.kind === "timestamp") return `"${value.text}"`;
  if (value.kind === "float") return jsonFloat(value.value);
  if (value.kind === "array") {
    return `[${value.items.map((item) => canonicalJson(item.value)).join(",")}]`;
  }
  if (value.kind !== "map") return String(value.value);
  const members = [...value.entries]
    .sort(([a], [b]) => byCodePoints(a, b))
    .map(([key, node]) => `${goJson(key)}:${canonicalJson(node.value)}`);
  return `{${members.join(",")}}`;
}

/** Formats a float as Go does, which differs from JavaScript only for negative zero. */
const jsonFloat = (value: number): string => (Object.is(value, -0) ? "-0" : String(value));

function byCodePoints(a: string, b: string): number {
  const left = Array.from(a);
  const right = Array.from(b);
  for (let i = 0; i < left.length && i < right.length; i++) {
    const difference = (left[i]?.codePointAt(0) ?? 0) - (right[i]?.codePointAt(0) ?? 0);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}
