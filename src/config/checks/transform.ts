/** Validates the subject transforms of mappings and imports. */
import { compileTransform } from "../../core/index.ts";

export { destinationPattern as patternOf, numberWildcards as numbered } from "../../core/index.ts";

/** Returns the error text, or null if the transform is valid or the destination is empty. */
export function transformFault(
  source: string,
  destination: string,
  strict: boolean,
): string | null {
  if (destination === "") return null;
  const made = compileTransform(source, destination, strict);
  return "fault" in made ? made.fault : null;
}
