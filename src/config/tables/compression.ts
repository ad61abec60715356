/**
 * Reads the `compression` option: a mode, a boolean, or a mode with round-trip thresholds.
 *
 * An unknown mode passes through here. As in nats-server, it is rejected at startup.
 */
import { parseDuration } from "../../core/bytes/duration.ts";
import { text } from "./value-readers.ts";
import type { CompressionChoice, CompressionOptions } from "../options.ts";
import { type Kind, type Reading, snakeCase } from "./rows.ts";
import { type ConfigNode, quote, typeName } from "../language/value.ts";

const ON_WORDS = ["on", "enabled", "true"];

const MODES: Readonly<Record<string, CompressionChoice>> = {
  off: "off",
  disabled: "off",
  false: "off",
  accept: "accept",
  auto: "s2_auto",
  s2_auto: "s2_auto",
  s2_uncompressed: "s2_uncompressed",
  fast: "s2_fast",
  s2_fast: "s2_fast",
  better: "s2_better",
  s2_better: "s2_better",
  best: "s2_best",
  s2_best: "s2_best",
  not_supported: "not supported",
  "not supported": "not supported",
};

/** A compression option for which `true` or `on` selects the mode `on`. */
export const compressionOr = (on: CompressionChoice): Kind<CompressionOptions> => ({
  label: "mode, boolean or `{mode, rtt_thresholds}`",
  read(node, reading, key) {
    const { value } = node;
    if (value.kind === "boolean") return { mode: value.value ? on : "off", rttThresholds: [] };
    if (value.kind === "string") {
      return value.text === "" ? undefined : { mode: modeOf(value.text, on), rttThresholds: [] };
    }
    if (value.kind === "map") return readMap(value.entries, reading, on);
    const got = typeName(node);
    return reading.error(
      node,
      `field ${quote(key)} should be a boolean or a structure, got ${got}`,
    );
  },
});

export const compression = compressionOr("s2_auto");

function modeOf(word: string, on: CompressionChoice): CompressionChoice {
  const mode = word.toLowerCase();
  if (ON_WORDS.includes(mode)) return on;
  const known = Object.hasOwn(MODES, mode) ? MODES[mode] : undefined;
  return known ?? (word as CompressionChoice);
}

function readMap(
  entries: ReadonlyMap<string, ConfigNode>,
  reading: Reading,
  on: CompressionChoice,
): CompressionOptions {
  let mode: CompressionChoice = on;
  let rttThresholds: readonly number[] = [];
  for (const [key, node] of entries) {
    switch (node.path === null ? key.toLowerCase() : snakeCase(key)) {
      case "mode": {
        const word = text.read(node, reading, key);
        if (word !== undefined) mode = modeOf(word, on);
        break;
      }
      case "rtt_thresholds":
      case "thresholds":
      case "rtts":
      case "rtt":
        rttThresholds = readThresholds(node, reading);
        break;
      default:
        reading.unknown(node, key, ["mode", "rtt_thresholds"]);
    }
  }
  return { mode, rttThresholds };
}

function readThresholds(node: ConfigNode, reading: Reading): readonly number[] {
  if (node.value.kind !== "array") {
    reading.wrongType(node, "[]interface {}");
    return [];
  }
  const thresholds: number[] = [];
  for (const item of node.value.items) {
    if (item.path !== null && item.value.kind === "integer") {
      thresholds.push(Number(item.value.value));
      continue;
    }
    if (item.value.kind !== "string") {
      reading.wrongType(item, "string");
      continue;
    }
    const millis = parseDuration(item.value.text);
    if (typeof millis === "number") thresholds.push(Math.max(0, millis));
    else reading.error(node, millis.fault);
  }
  return thresholds;
}
