/**
 * Parses a command line with the syntax of Go's flag package, as nats-server does. A flag has one
 * or two dashes and takes `-f=value` or `-f value`; a switch takes a value only with `=`. The first
 * argument that is not a flag ends the flags.
 */
import { nearestName } from "../../config/nearest-name.ts";
import { FLAGS, type Flag } from "./flags.ts";

const BY_NAME: ReadonlyMap<string, Flag> = new Map(
  FLAGS.flatMap((flag) => flag.names.map((name) => [name, flag] as const)),
);

type FlagValue = string | number | boolean;

export interface CommandLine {
  /**
   * The flags by their first name, in the order given. If a flag is repeated, the last one wins.
   */
  readonly flags: ReadonlyMap<string, FlagValue>;
  /** Words after the flags. */
  readonly words: readonly string[];
}

/** A command line that does not parse. Its message matches Go's. */
export class FlagError extends Error {}

/** Parses a command line. Throws a `FlagError`. */
export function parseFlags(args: readonly string[]): CommandLine {
  const flags = new Map<string, FlagValue>();
  let at = 0;
  while (at < args.length) {
    const arg = args[at] ?? "";
    if (!arg.startsWith("-") || arg === "-") break;
    at++;
    if (arg === "--") break;
    const { name, given } = splitFlag(arg);
    const flag = BY_NAME.get(name);
    if (flag === undefined) throw unknownFlag(name);
    let text = given;
    if (text === null && flag.kind !== "switch") {
      text = args[at++] ?? null;
      if (text === null) throw new FlagError(`flag needs an argument: -${name}`);
    }
    const [first] = flag.names;
    // Delete first, so that a repeated flag moves to the end of the order.
    flags.delete(first);
    const word = text?.toLowerCase() === flag.word ? flag.word : undefined;
    flags.set(first, word ?? readValue(flag.kind, name, text));
  }
  return { flags, words: args.slice(at) };
}

function unknownFlag(name: string): FlagError {
  const meant = nearestName(name, BY_NAME.keys());
  const hint = meant === null ? "" : `\n(Did you mean --${meant}?)`;
  return new FlagError(`flag provided but not defined: -${name}${hint}`);
}

function splitFlag(arg: string): { readonly name: string; readonly given: string | null } {
  const body = arg.slice(arg.startsWith("--") ? 2 : 1);
  if (body === "" || body.startsWith("-") || body.startsWith("=")) {
    throw new FlagError(`bad flag syntax: ${arg}`);
  }
  const equals = body.indexOf("=");
  if (equals < 0) return { name: body, given: null };
  return { name: body.slice(0, equals), given: body.slice(equals + 1) };
}

function readValue(kind: Flag["kind"], name: string, text: string | null): FlagValue {
  if (kind === "text") return text ?? "";
  if (kind === "integer") {
    const value = readInteger(text ?? "");
    if (typeof value === "number") return value;
    throw new FlagError(`invalid value ${JSON.stringify(text)} for flag -${name}: ${value}`);
  }
  if (text === null) return true;
  const value = SWITCH_WORDS.get(text);
  if (value !== undefined) return value;
  throw new FlagError(`invalid boolean value ${JSON.stringify(text)} for -${name}: parse error`);
}

const SWITCH_WORDS: ReadonlyMap<string, boolean> = new Map([
  ...["1", "t", "T", "TRUE", "true", "True"].map((word) => [word, true] as const),
  ...["0", "f", "F", "FALSE", "false", "False"].map((word) => [word, false] as const),
]);

const INTEGER = /^[+-]?(?:0x(?:_?[0-9a-f])+|0b(?:_?[01])+|0o?(?:_?[0-7])+|0|[1-9](?:_?[0-9])*)$/i;
const MAX_INTEGER = 2n ** 63n;

/** Parses a Go integer literal such as `0x1F` or `1_000`, or returns the error text. */
function readInteger(text: string): number | "parse error" | "value out of range" {
  if (!INTEGER.test(text)) return "parse error";
  const digits = text.replaceAll(/[+_-]/g, "").replace(/^0(?=[0-7])/, "0o");
  const value = BigInt(digits) * (text.startsWith("-") ? -1n : 1n);
  return value >= MAX_INTEGER || value < -MAX_INTEGER ? "value out of range" : Number(value);
}
