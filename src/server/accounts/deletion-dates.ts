/** The file in which a `cache`, or a resolver with `hard_delete`, records deletions. See docs/internals/formats.md. */
import { join } from "node:path";
import { json, messageOf } from "../../core/index.ts";
import { writeAtomicallySync } from "../../platform/files/atomic-write.ts";
import { readOptionalFile } from "../../platform/files/optional-file.ts";

const FILE = "deletions.json";
const VERSION = 1;
/** The dates are not `int64`, because the largest `iat` is rounded beyond that range. */
const CONTENT = json.struct("deletions", { version: json.int, accounts: json.mapOf(json.any) });

/** Throws if the file is damaged, because ignoring it would let deleted accounts return. */
export function readDeletionDates(directory: string): Map<string, number> {
  const file = join(directory, FILE);
  try {
    const text = readOptionalFile(file);
    return text === null ? new Map<string, number>() : parse(text);
  } catch (cause) {
    const remedy = "Repair the file, or remove it to forget which accounts were deleted";
    throw new Error(`cannot read ${file}: ${messageOf(cause)}. ${remedy}`, { cause });
  }
}

export function writeDeletionDates(directory: string, dates: ReadonlyMap<string, number>): void {
  const text = JSON.stringify({ version: VERSION, accounts: Object.fromEntries(dates) });
  writeAtomicallySync(join(directory, FILE), `${text}\n`, { keepsOwner: true });
}

function parse(text: string): Map<string, number> {
  const read = json.readStruct(text.trim(), CONTENT);
  if (!read.ok) throw new Error(read.error);
  const { version, accounts } = read.value;
  if (version !== VERSION) throw new Error(`its version is not ${VERSION}`);
  if (accounts === undefined) throw new Error("it lists no accounts");
  const dates = new Map<string, number>();
  for (const [account, date] of Object.entries(accounts)) {
    if (typeof date !== "number") throw new Error(`the date of ${account} is not a number`);
    dates.set(account, date);
  }
  return dates;
}
