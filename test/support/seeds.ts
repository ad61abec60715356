/**
 * The seeds and the length of all randomized tests. The seeds count up from `FROND_SEED`, so that variable also
 * replays a failed one. `FROND_SCALE` multiplies every count and duration.
 */

export const FIRST_SEED = numberIn("FROND_SEED", /^[1-9]\d*$/, "a positive integer");
const SCALE = numberIn("FROND_SCALE", /^\d+(\.\d+)?$/, "a number, such as 10 or 0.5");

/** A count or a duration at the chosen scale. It is at least 1, so the scale 0 runs only the first seed. */
export function scaled(count: number): number {
  return Math.max(1, Math.round(count * SCALE));
}

/** The seeds of a test that has `count` runs at the scale 1. */
export function seedsOf(count: number): number[] {
  return Array.from({ length: scaled(count) }, (_, i) => FIRST_SEED + i);
}

/** A mistyped value would otherwise run no seed, and pass. */
function numberIn(variable: string, form: RegExp, expected: string): number {
  const text = process.env[variable] || "1";
  if (!form.test(text)) throw new Error(`${variable} must be ${expected}: ${text}`);
  return Number(text);
}
