/**
 * The readers for each type of option value, with nats-server's error texts.
 *
 * A bare number for a duration is milliseconds in a program, but seconds in a file.
 */
import type { Millis } from "../../core/index.ts";
import { parseDuration } from "../../core/bytes/duration.ts";
import type { Kind, Reading } from "./rows.ts";
import { type ConfigNode, display, quote } from "../language/value.ts";

export const text: Kind<string> = {
  label: "text",
  read: (node, reading) =>
    node.value.kind === "string" ? node.value.text : reading.wrongType(node, "string"),
};

/**
 * A folder with stored data. nats-server makes a no-break space beside the value part of the name,
 * so a folder of that name stays in use.
 */
export const dataFolder: Kind<string> = {
  label: text.label,
  paths: "output",
  read(node, reading, key) {
    const padded = paddedText(node);
    const isInUse = padded !== undefined && reading.host?.exists?.(padded) === true;
    return isInUse ? padded : text.read(node, reading, key);
  },
};

export const outputPath: Kind<string> = { ...text, paths: "output" };

/** An encryption key. A no-break space beside it stays part of it, so that older stores open. */
export const dataKey: Kind<string> = {
  label: text.label,
  read: (node, reading, key) => paddedText(node) ?? text.read(node, reading, key),
};

const paddedText = ({ value }: ConfigNode): string | undefined =>
  value.kind === "string" ? value.padded : undefined;

export const flag: Kind<boolean> = {
  label: "boolean",
  read: (node, reading) =>
    node.value.kind === "boolean" ? node.value.value : reading.wrongType(node, "bool"),
};

/**
 * The whole number in a node, or null. Templates write 5000 as `5000.0`. `5.000` is not accepted,
 * because in many countries it means five thousand.
 */
export function wholeNumber({ value }: ConfigNode): number | null {
  if (value.kind === "integer") return Number(value.value);
  if (value.kind !== "float" || !Number.isSafeInteger(value.value)) return null;
  return /^[1-9]\d{0,2}\.000$/.test(value.written ?? "") ? null : value.value;
}

export const integer: Kind<number> = {
  label: "number",
  read: (node, reading) =>
    (reading.isOurs || node.value.kind === "integer" ? wholeNumber(node) : null) ??
    reading.wrongType(node, "int64"),
};

/** A port number. 0 means none or the default, and -1 picks a free port. */
export const port: Kind<number> = { ...integer, label: "port" };

/** Treats a 0 in a file as if the option were absent. */
export const unlessZero = (kind: Kind<number>): Kind<number> => ({
  ...kind,
  read(node, reading, key) {
    const value = kind.read(node, reading, key);
    return value === 0 && node.path === null ? undefined : value;
  },
});

/** An integer, usually written with a unit. */
export const size: Kind<number> = { ...integer, label: "size" };

/** Reads a duration string as milliseconds. `explain` formats the error. */
function fromText(
  node: ConfigNode,
  reading: Reading,
  explain: (fault: string) => string,
): Millis | undefined {
  if (node.value.kind !== "string") return reading.wrongType(node, "string");
  const duration = parseDuration(node.value.text);
  return typeof duration === "number" ? duration : reading.error(node, explain(duration.fault));
}

/** The value in milliseconds if a program passed a number, and otherwise undefined. */
export function programNumber(node: ConfigNode): number | undefined {
  if (node.path === null) return undefined;
  if (node.value.kind === "integer") return Number(node.value.value);
  return node.value.kind === "float" ? node.value.value : undefined;
}

/** A duration with units. A bare integer means seconds and causes a warning about `name`. */
export function duration(name: string): Kind<Millis> {
  return {
    label: "duration",
    read(node, reading) {
      const millis = programNumber(node);
      if (millis !== undefined) return millis;
      if (node.value.kind === "string") {
        return fromText(node, reading, (fault) => `error parsing ${name}: ${fault}`);
      }
      reading.warn(node, name, `${name} should be converted to a duration`);
      const seconds = integer.read(node, reading, name);
      return seconds === undefined ? undefined : seconds * 1000;
    },
  };
}

/** A duration that must be a text. */
export function strictDuration(explain: (fault: string) => string): Kind<Millis> {
  return {
    label: "duration",
    read: (node, reading) => programNumber(node) ?? fromText(node, reading, explain),
  };
}

/** A timeout as a number of seconds or a duration string. `where` names the block in errors. */
export function timeout(where: string, warnAbove?: Millis): Kind<Millis> {
  return {
    label: "seconds or duration",
    read(node, reading, key) {
      const millis = programNumber(node) ?? timeoutFromFile(node, reading, where);
      if (millis !== undefined && warnAbove !== undefined && millis > warnAbove) {
        reading.warn(
          node,
          key,
          `timeout of ${display(node)} (${(millis / 1000).toFixed(6)} seconds) is high, consider keeping ` +
            `it under ${warnAbove / 1000} seconds. possibly caused by unquoted duration; use '1m' instead ` +
            `of 1m, for example`,
        );
      }
      return millis;
    },
  };
}

function timeoutFromFile(node: ConfigNode, reading: Reading, where: string): Millis | undefined {
  const { value } = node;
  if (value.kind === "integer") return Number(value.value) * 1000;
  if (value.kind === "float") return value.value * 1000;
  if (value.kind !== "string") {
    return reading.error(node, `error parsing ${where}, 'timeout' wrong type`);
  }
  return fromText(node, reading, (fault) => `error parsing ${where}, 'timeout' ${fault}`);
}

/** A string that must be one of `words`, in the same letter case. */
export function oneOf<T extends string>(words: readonly T[], fault: string): Kind<T> {
  return {
    label: words.map((word) => `\`${word}\``).join(" or "),
    read(node, reading, key) {
      const word = text.read(node, reading, key);
      if (word === undefined) return undefined;
      return words.find((candidate) => candidate === word) ?? reading.error(node, fault);
    },
  };
}

/** A string or an array of strings. `name` identifies the option in errors. */
export function textList(name: string): Kind<readonly string[]> {
  return {
    label: "list of text",
    read(node, reading) {
      const { value } = node;
      if (value.kind === "string") return [value.text];
      if (value.kind !== "array") {
        return reading.error(
          node,
          `error parsing ${name}: unsupported type ${reading.typeOf(node)}`,
        );
      }
      const texts: string[] = [];
      for (const item of value.items) {
        if (item.value.kind === "string") {
          texts.push(item.value.text);
        } else {
          const problem = `unsupported type in array ${reading.typeOf(item)}`;
          reading.error(item, `error parsing ${name}: ${problem}`);
        }
      }
      return texts;
    },
  };
}

/** An array of texts. */
export function strictTextList(fault: (node: ConfigNode) => string): Kind<readonly string[]> {
  return {
    label: "list of text",
    read(node, reading, key) {
      if (node.value.kind !== "array") return reading.error(node, fault(node));
      const texts: string[] = [];
      for (const item of node.value.items) {
        const word = text.read(item, reading, key);
        if (word !== undefined) texts.push(word);
      }
      return texts;
    },
  };
}

/** A map of free keys to values of one kind. */
export function record<T>(
  kind: Kind<T>,
  fault: (node: ConfigNode) => string,
): Kind<Readonly<Record<string, T>>> {
  return {
    label: `map of ${kind.label}`,
    read(node, reading) {
      if (node.value.kind !== "map") return reading.error(node, fault(node));
      const result: [string, T][] = [];
      for (const [key, child] of node.value.entries) {
        const value = kind.read(child, reading, key);
        if (value !== undefined) result.push([key, value]);
      }
      return Object.fromEntries(result);
    },
  };
}

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** `host:port`, or a port alone (then the host is ""). */
export function readListen(node: ConfigNode, reading: Reading): HostPort | undefined {
  const { value } = node;
  if (value.kind === "integer") return { host: "", port: Number(value.value) };
  if (value.kind !== "string") {
    return reading.error(node, `expected port or host:port, got ${reading.typeOf(node)}`);
  }
  const split = splitHostPort(value.text);
  if (split === null) {
    return reading.error(node, `could not parse address string ${quote(display(node))}`);
  }
  const port = parseInteger(split.port);
  if (port === null) return reading.error(node, `could not parse port ${quote(split.port)}`);
  return { host: split.host, port };
}

/** A decimal number with an optional sign, or null. */
export function parseInteger(digits: string): number | null {
  return /^[+-]?[0-9]{1,15}$/.test(digits) ? Number(digits) : null;
}

/** Splits `host:port` or `[v6]:port`. Returns null for any other format. */
function splitHostPort(address: string): { host: string; port: string } | null {
  const bracketed = /^\[([^\][]*)\]:([^:\][]*)$/.exec(address);
  const plain = /^([^:\][]*):([^:\][]*)$/.exec(address);
  const match = bracketed ?? plain;
  return match && { host: match[1] ?? "", port: match[2] ?? "" };
}
