/** Compares the versions that servers announce. */

/** Compares `major.minor.patch` versions, ignoring suffixes. A malformed version is too old. */
export function atLeast(version: string, minimum: string): boolean {
  const have = /^(\d+)\.(\d+)\.(\d+)/.exec(version);
  const want = /^(\d+)\.(\d+)\.(\d+)/.exec(minimum);
  if (have === null || want === null) return false;
  for (let i = 1; i <= 3; i++) {
    const difference = Number(have[i]) - Number(want[i]);
    if (difference !== 0) return difference > 0;
  }
  return true;
}
