/**
 * The readers of sizes and durations in Frond's own options. They take a value with or without
 * quotes, and more units than the options of nats-server do.
 */
import { type Millis, parseBytes, parseRate, parseTime } from "../../core/index.ts";
import { type ConfigNode, display } from "../language/value.ts";
import type { Kind } from "./rows.ts";
import { duration, programNumber } from "./value-readers.ts";

/** The duration in a node; null if it has none, or is a number without a unit in a file. */
export function timeOf(node: ConfigNode): Millis | null {
  const { value } = node;
  if (value.kind === "string") return parseTime(value.text);
  if (node.path !== null) return programNumber(node) ?? null;
  // The language reads an unquoted 2m as two million.
  return value.kind === "integer"
    ? parseTime(value.written?.toLowerCase() ?? String(value.value))
    : null;
}

/** The size in a node, or null. */
export function bytesOf({ value }: ConfigNode, parse = parseBytes): number | null {
  if (value.kind === "integer") return Number(value.value);
  return value.kind === "string" ? parse(value.text) : null;
}

export const ownSize: Kind<number> = {
  label: "size or text",
  read: (node, reading, key) =>
    bytesOf(node) ??
    reading.error(node, `${key} must be a size such as 100MB, got ${display(node)}`),
};

/** As in the options of nats-server, a number without a unit in a file is seconds, with a warning. */
export const ownDuration = (name: string): Kind<Millis> => ({
  label: "duration",
  read: (node, reading, key) => timeOf(node) ?? duration(name).read(node, reading, key),
});

const notNegative = (
  label: string,
  wanted: string,
  valueOf: (node: ConfigNode) => number | null,
): Kind<number> => ({
  label,
  keepsZero: true,
  read(node, reading, key) {
    const value = valueOf(node) ?? -1;
    return value >= 0
      ? value
      : reading.error(node, `${key} must be ${wanted}, got ${display(node)}`);
  },
});

export const delay = notNegative("duration", "0 or a duration with a unit, such as 5s", timeOf);

export const bandwidth = notNegative(
  ownSize.label,
  '0 or bytes per second, such as 20KB or "64kbit/s"',
  (node) => bytesOf(node, parseRate),
);
