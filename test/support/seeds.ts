/** The seeds of all randomized tests. They count up from `FROND_SEED`, so that variable also replays a failed one. */

export const FIRST_SEED = positiveInteger("FROND_SEED", 1);

/** The seeds of a test with `count` runs. The environment variable `variable` sets another count. */
export function seedsOf(variable: string, count: number): number[] {
  return Array.from({ length: positiveInteger(variable, count) }, (_, i) => FIRST_SEED + i);
}

/** A mistyped count would otherwise run no seed, and pass. */
export function positiveInteger(variable: string, fallback: number): number {
  const text = process.env[variable] || String(fallback);
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`${variable} must be a positive integer: ${text}`);
  return Number(text);
}
