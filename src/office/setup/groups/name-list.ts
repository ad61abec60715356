/** Parses a list of names, as editors and spreadsheets save it. `--names` and a fleet's groups share it. */
import { hasBrokenBytes } from "../../../config/index.ts";
import { textOfFile } from "../../../platform/host.ts";
import { printable } from "../../../core/index.ts";
import { SetupError } from "../errors.ts";

function decode(bytes: Buffer, path: string): string {
  const text = textOfFile(bytes);
  // UTF-16 without a byte order mark has zero bytes.
  if (!hasBrokenBytes(text) && !text.includes("\0")) return text;
  throw new SetupError(
    printable(
      `${path} is not text in UTF-8, or in UTF-16 with a byte order mark: save it as UTF-8`,
    ),
  );
}

export const linesOf = (text: string): string[] =>
  text.split(/\r\n?|\n/).map((line) => line.trim());

export function namesInFile(bytes: Buffer, path: string): string[] {
  return linesOf(decode(bytes, path)).flatMap((line, i) => {
    if (/^(#|```|sep=.?$)/.test(line)) return [];
    // A spreadsheet may add quotes and empty columns.
    const cell = line.replaceAll(/^[\s,;]+|(?<![\s,;])[\s,;]+$/g, "");
    const quoted = /^"([^"]*)"$/.exec(cell)?.[1]?.trim();
    if (quoted !== undefined || !/[,;"\p{Cc}]/u.test(cell)) return (quoted ?? cell) || [];
    throw new SetupError(
      printable(
        `${path}:${i + 1}: "${cell.slice(0, 80)}" has several columns, a stray quote or a control character. Write one name on each line, in double quotes if it contains a comma`,
      ),
    );
  });
}
