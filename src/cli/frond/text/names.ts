/** Reads the names of users and devices from arguments and from `--names`. */
import { readFile } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { messageOf, printable } from "../../../core/index.ts";
import { linesOf, namesInFile } from "../../../office/setup/groups/name-list.ts";
import { CliError } from "../errors.ts";
import { warn } from "./output.ts";

export const NAMES_FLAG = [
  "--names <file>",
  "Read names from this file, one on each line; - for standard input",
] as const;

/** The usual titles of a spreadsheet's column of names. */
const HEADING =
  /^(?:(?:device|host|user|login|serial)s?(?:[ _-]?(?:name|id|number)s?)?|names?|ids?)$/i;

/** `-` stands for standard input. */
export function readInput(flag: string, path: string): Promise<Buffer> {
  return (path === "-" ? buffer(process.stdin) : readFile(path)).catch((error: unknown) => {
    throw new CliError(printable(`${flag}: cannot read ${path}: ${messageOf(error)}`), 1, error);
  });
}

/**
 * The names of the arguments and then those of the file, each once. Empty arguments are skipped,
 * and are an error if no name remains, unless `allowsEmpty`.
 */
export async function readNames(
  args: readonly string[],
  path?: string,
  { allowsEmpty = false }: { readonly allowsEmpty?: boolean } = {},
): Promise<string[]> {
  const given = args.flatMap(linesOf).filter((name) => name !== "");
  const list = given.find((name) => name.includes(","));
  if (list !== undefined)
    warn(
      `"${list}" is one name, because a comma does not separate names. For a list, use --names FILE`,
    );
  if (path === undefined && args.length === 0)
    throw new CliError("give at least one name, or --names FILE");
  if (path === undefined && given.length === 0 && !allowsEmpty)
    throw new CliError('"" cannot name a device: the argument is empty');
  if (args.includes("")) warn("skipped an empty name");
  const read = path === undefined ? [] : namesInFile(await readInput("--names", path), path);
  if (path !== undefined && given.length + read.length === 0)
    throw new CliError(printable(`--names: ${path} has no names`));
  if (HEADING.test(read[0] ?? ""))
    warn(
      `the first line of ${path}, "${read[0]}", looks like a column header, but is used as a name. If it is a header, delete it or start it with #`,
    );
  return [...new Set([...given, ...read])];
}
