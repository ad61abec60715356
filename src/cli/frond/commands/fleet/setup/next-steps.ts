/** Prints what to do after a command, in a form that can be pasted into a shell. */
import { printable } from "../../../../../core/index.ts";
import { outLine } from "../../../text/output.ts";

export function printStep(text: string, ...commands: readonly string[]): void {
  outLine(
    ["", text, ...commands.map((command) => `  ${command}`)]
      .map((line) => printable(line))
      .join("\n"),
  );
}
