/** The error with which a step of a fleet's set-up refuses its input, or reports its failure. */
export class SetupError extends Error {
  override name = "SetupError";
}

/** Receives a warning at once, because a report would be lost if a later step failed. */
export type Warn = (text: string) => void;

/** Throws if there are reasons, and begins with the `outcome` of that. With `--force` they are warnings. */
export function refuse(
  outcome: string,
  reasons: readonly string[],
  isForced: boolean,
  warn: Warn,
): void {
  const distinct = [...new Set(reasons)];
  if (distinct.length > 0 && !isForced)
    throw new SetupError(
      [`${outcome}:`, ...distinct, "To go ahead regardless, add --force"].join("\n"),
    );
  for (const line of distinct.flatMap((reason) => reason.split("\n"))) warn(line);
}
