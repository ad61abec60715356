/** Compares the versions that servers announce. */

/** The numbers of `major.minor.patch`, without any suffix. Null if the text does not start with them. */
export function parseVersion(version: string): number[] | null {
  return /^(\d+)\.(\d+)\.(\d+)/.exec(version)?.slice(1).map(Number) ?? null;
}

/** A malformed version is too old. */
export function atLeast(version: string, minimum: string): boolean {
  const [have, want] = [parseVersion(version), parseVersion(minimum)];
  if (have === null || want === null) return false;
  return (have.map((part, i) => part - (want[i] as number)).find((gap) => gap !== 0) ?? 0) >= 0;
}
