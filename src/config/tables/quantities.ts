/**
 * The readers of sizes and durations in Frond's own options. They take a value with or without
 * quotes, and more units than the options of nats-server do.
 */
import { type Millis, parseBytes, parseRate, parseTime } from "../../core/index.ts";
import { asWritten, type ConfigNode } from "../language/value.ts";
import { type AnySchema, type Kind, snakeCase } from "./rows.ts";
import { duration, programNumber, wholeNumber } from "./value-readers.ts";

/** Whether the option at a path of keys takes an unquoted fraction with a unit. */
export function takesFractions(
  schema: AnySchema,
  [key = "", ...below]: readonly string[],
): boolean {
  for (const [member, { aliases, kind }] of schema.members) {
    if (![snakeCase(member), ...aliases].includes(key.toLowerCase())) continue;
    if (below.length === 0) return kind.takesFractions === true;
    return kind.schema !== undefined && takesFractions(kind.schema, below);
  }
  return false;
}

/** The duration in a node; null if it has none, or is a number without a unit in a file. */
export function timeOf(node: ConfigNode): Millis | null {
  const { value } = node;
  if (value.kind === "string") return parseTime(value.text);
  if (node.path !== null) return programNumber(node) ?? null;
  // The language reads an unquoted 2m as two million. 2M is refused, as it could mean months.
  return value.kind === "integer" ? parseTime(value.written ?? String(value.value)) : null;
}

/** The size in a node, or null. */
export function bytesOf(node: ConfigNode, parse = parseBytes): number | null {
  return node.value.kind === "string" ? parse(node.value.text) : wholeNumber(node);
}

export const ownSize: Kind<number> = {
  label: "size or text",
  takesFractions: true,
  read: (node, reading, key) =>
    bytesOf(node) ??
    reading.error(node, `${key} must be a size such as 100MB, got ${asWritten(node)}`),
};

/** As in the options of nats-server, a number without a unit in a file is seconds, with a warning. */
export const ownDuration = (name: string): Kind<Millis> => ({
  label: "duration",
  takesFractions: true,
  read: (node, reading, key) =>
    timeOf(node) ??
    (node.value.kind === "integer"
      ? duration(name).read(node, reading, key)
      : reading.error(node, `${key} must be a duration such as 5s, got ${asWritten(node)}`)),
});

const notNegative = (
  label: string,
  wanted: string,
  valueOf: (node: ConfigNode) => number | null,
): Kind<number> => ({
  label,
  keepsZero: true,
  takesFractions: true,
  read(node, reading, key) {
    const value = valueOf(node) ?? -1;
    return value >= 0
      ? value
      : reading.error(node, `${key} must be ${wanted}, got ${asWritten(node)}`);
  },
});

export const delay = notNegative("duration", "0 or a duration with a unit, such as 5s", timeOf);

export const bandwidth = notNegative(
  ownSize.label,
  '0 or bytes per second, such as 20KB or "64kbit/s"',
  (node) => bytesOf(node, parseRate),
);
