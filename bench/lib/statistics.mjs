/** Medians, spreads, ratios and verdicts: from the rounds of two sides to one line of the table. */

/**
 * @typedef {{ label: string, unit: string, better: "higher" | "lower",
 *   atLeast?: number, orBelow?: number, below?: number, above?: number }} Metric
 *   `atLeast`: how many times better than nats-server, unless Frond's number is under `orBelow`;
 *   `below`, `above`: limits on Frond's own number.
 * @typedef {{ label: string, unit: string, better: "higher" | "lower", frond: Summary | null,
 *   other: Summary | null, ratio: number | null, target: string, pass: boolean | null }} Line
 * @typedef {{ median: number, least: number, most: number, rounds: number[] }} Summary
 */

/**
 * @param {number[]} rounds
 * @returns {Summary | null} null where nothing was measured
 */
export function summarize(rounds) {
  if (rounds.length === 0 || rounds.some(Number.isNaN)) return null;
  const sorted = [...rounds].sort((a, b) => a - b);
  const upper = Number(sorted[sorted.length >> 1]);
  const lower = Number(sorted[(sorted.length - 1) >> 1]);
  return {
    median: (lower + upper) / 2,
    least: Number(sorted[0]),
    most: Number(sorted.at(-1)),
    rounds,
  };
}

/**
 * How many times better the first is, whichever direction is better; null where one was not measured.
 * @param {Metric} metric
 * @param {Summary | null} frond
 * @param {Summary | null} other
 * @returns {number | null}
 */
function ratioOf(metric, frond, other) {
  if (frond === null || other === null) return null;
  const ratio =
    metric.better === "higher" ? frond.median / other.median : other.median / frond.median;
  return Number.isFinite(ratio) ? ratio : null;
}

/** Whether the ranges of the two sides overlap, so that the run shows no difference. @param {Line} line */
export const overlaps = ({ frond, other }) =>
  frond !== null && other !== null && frond.least <= other.most && other.least <= frond.most;

/** @param {Metric} metric */
export const isCpuTime = ({ label }) => /\bCPU\b/.test(label);

/** Whether a figure depends on the share of a core that its server gets. @param {Metric} metric */
export const isWallTime = (metric) =>
  !isCpuTime(metric) && /^(?:[mu]?s|%|.*\/s)$/.test(metric.unit);

/** A median may be so much worse before a row counts as slower. */
const TOLERANCE = 0.05;

/**
 * Frond now and at another commit: slower if the median is more than 5 % worse and the ranges do not overlap.
 * @param {Metric} metric
 * @param {number[]} now
 * @param {number[]} before
 * @returns {Line}
 */
export function compareCommits(metric, now, before) {
  const frond = summarize(now);
  const other = summarize(before);
  const ratio = ratioOf(metric, frond, other);
  const { label, unit, better } = metric;
  let pass = null;
  if (frond !== null && other !== null && ratio !== null) {
    const isApart = better === "higher" ? frond.most < other.least : frond.least > other.most;
    pass = !(isApart && ratio < 1 - TOLERANCE);
  }
  return { label, unit, better, frond, other, ratio, target: "not slower", pass };
}

/**
 * Frond beside nats-server, with the metric's target.
 * @param {Metric} metric
 * @param {number[]} ours
 * @param {number[]} theirs
 * @returns {Line}
 */
export function compare(metric, ours, theirs) {
  const frond = summarize(ours);
  const other = summarize(theirs);
  const ratio = ratioOf(metric, frond, other);
  let target = "";
  let pass = null;
  if (metric.atLeast !== undefined) {
    const { atLeast, orBelow = 0, unit } = metric;
    target = `>= ${atLeast}x${orBelow > 0 ? ` or < ${orBelow} ${unit}` : ""}`;
    if (ratio !== null) pass = ratio >= atLeast || Number(frond?.median) < orBelow;
  }
  if (metric.below !== undefined) {
    target = `< ${metric.below} ${metric.unit}`;
    if (frond !== null) pass = frond.median < metric.below;
  }
  if (metric.above !== undefined) {
    target = `> ${metric.above} ${metric.unit}`;
    if (frond !== null) pass = frond.median > metric.above;
  }
  const { label, unit, better } = metric;
  return { label, unit, better, frond, other, ratio, target, pass };
}
