/** Turns the recorded run into the tables and the chart of the manual. */
import { readFileSync } from "node:fs";
import {
  HEADLINES,
  HUBS,
  README_LINES,
  SLOW_LINKS,
  TOPICS,
  WITH_AND_WITHOUT_FRONTS,
} from "../published.mjs";
import { RECORDED, SET_UP, short } from "./report.mjs";
import { overlaps } from "./statistics.mjs";

/**
 * @typedef {import("./statistics.mjs").Line} Line
 * @typedef {import("../published.mjs").Figure} Figure
 * @typedef {import("./report.mjs").SetUp} SetUp
 */

const HOURS_A_YEAR = 365 * 24;

/** @type {import("./report.mjs").Report} */
const record = JSON.parse(readFileSync(RECORDED, "utf8"));
const lines = record.rows.flatMap((row) => row.lines);
const setUps = record.rows.map(({ earlier }) => earlier ?? record);

/** @param {SetUp} one @param {SetUp} other */
const isSame = (one, other) => SET_UP.every((key) => one[key] === other[key]);
/** @param {SetUp} setUp */
const rowsOf = (setUp) => setUps.filter((one) => isSame(one, setUp)).length;
/** The pages describe the run that measured the most rows. */
const run = setUps.reduce((most, one) => (rowsOf(one) > rowsOf(most) ? one : most));

/** @param {string} label */
const setUpOf = (label) =>
  setUps[record.rows.findIndex((row) => row.lines.some((line) => line.label === label))] ?? run;

/** @param {Line} line */
const hasAllRounds = ({ label, frond, other }) =>
  [frond, other].every((side) => side === null || side.rounds.length === setUpOf(label).rounds);

/** @param {SetUp} setUp */
const markOf = ({ frond }) => `(${frond.split(" ")[0]})`;

/** A line of another run names its release. @param {string} title @param {string} label */
export function titled(title, label) {
  const setUp = setUpOf(label);
  return isSame(setUp, run) ? title : `${title} ${markOf(setUp)}`;
}

/** @param {string} label */
export function lineOf(label) {
  const line = lines.find((one) => one.label === label);
  if (line === undefined) throw new Error(`the recorded run has no line "${label}"`);
  if (line.frond === null || !hasAllRounds(line))
    throw new Error(`the recorded line "${label}" lacks rounds`);
  return line;
}

/** The unit to show, and the divisor for it. @param {string} unit @param {number} value @returns {[string, number]} */
const shownUnit = (unit, value) =>
  unit === "ms" && value >= 1000 ? ["s", 1000] : [unit === "us" ? "µs" : unit, 1];

/** @param {Line["frond"]} side @param {string} unit */
function median(side, unit) {
  if (side === null) return "-";
  const [name, divisor] = shownUnit(unit, side.median);
  return `${short(side.median / divisor)} ${name}`;
}

/** @param {Line["frond"]} side @param {string} unit */
function withRange(side, unit) {
  if (side === null) return "-";
  const [, divisor] = shownUnit(unit, side.median);
  return `${median(side, unit)} (${short(side.least / divisor)} to ${short(side.most / divisor)})`;
}

/** @param {Line} line */
const ratioOf = (line) =>
  line.ratio === null ? "" : `${line.ratio.toFixed(2)}x${overlaps(line) ? " †" : ""}`;
/** @param {Line} line */
const yearly = ({ frond, unit }) =>
  unit === "MB/h" && frond ? `${short((frond.median * HOURS_A_YEAR) / 1000)} GB` : "";

/** @param {string} label */
const isRecorded = (label) => lines.some((line) => line.label === label && line.frond);
/** A figure that was added after the last record stays out of the docs until the next one. @param {Figure[]} figures */
const recorded = (figures) => figures.filter(({ line }) => isRecorded(line));
/** @param {Figure} figure */
const cpuLineOf = ({ line }) => (isRecorded(`${line}: CPU`) ? lineOf(`${line}: CPU`) : null);

/** The cells of a table, its head first. Empty columns are left out. @param {Figure[]} figures */
function cells(figures, show = withRange) {
  const rows = recorded(figures).map((figure) => {
    const { title, line: label, mosquitto } = figure;
    const [line, cpu] = [lineOf(label), cpuLineOf(figure)];
    const { frond, other, unit } = line;
    return [
      titled(title, label),
      show(frond, unit),
      ...(label === mosquitto ? ["-", ""] : [show(other, unit), ratioOf(line)]),
      cpu
        ? `${median(cpu.frond, cpu.unit)}${cpu.other ? ` / ${median(cpu.other, cpu.unit)}` : ""}`
        : "",
      cpu ? ratioOf(cpu) : "",
      mosquitto ? show(lineOf(mosquitto).other, unit) : "",
      show === withRange ? yearly(line) : "",
    ];
  });
  const head = [
    "Work",
    "Frond",
    "nats-server",
    "Ratio",
    "CPU per message",
    "CPU ratio",
    "Mosquitto",
    "Frond in a year",
  ];
  const isUsed = head.map((_, i) => i < 2 || rows.some((row) => row[i] !== "" && row[i] !== "-"));
  return [head, ...rows].map((row) => row.filter((_, i) => isUsed[i]));
}

/** Says where the rows that name a release come from, or is empty. @param {string[][]} shown */
function otherRunsText(shown) {
  const runs = setUps
    .filter((setUp) => !isSame(setUp, run) && shown.join().includes(markOf(setUp)))
    .map(({ frond, other, machine, rounds, date }) => {
      const place = machine === run.machine ? "" : ` on ${machine}`;
      return `Frond ${frond} and nats-server ${other}${place}, ${rounds} rounds on ${date}`;
    });
  if (runs.length === 0) return "";
  return ` A row that names a release is from another run: ${[...new Set(runs)].join("; ")}.`;
}

export const overlapText =
  "† marks a ratio whose two ranges overlap, so the run shows no difference there.";
/** @param {string[][]} shown The cells that follow the text. Without a mark among them, it needs no explanation. */
export const runText = (shown) =>
  `Frond ${run.frond} and nats-server ${run.other} ran side by side on ${run.machine}. Each figure is the median of ${run.rounds} alternating rounds. Above 1x, Frond is better.${shown.join().includes("†") ? ` ${overlapText}` : ""}${otherRunsText(shown)}`;
/** @param {string[][]} shown */
export const releasesText = (shown) =>
  `The run measured Frond ${run.frond} and nats-server ${run.other} on ${run.machine}.${otherRunsText(shown)}`;
export const conditionsText = [
  `The run is from ${run.date}.`,
  run === record && record.steal
    ? `The machine is virtual, and its host withheld ${(100 * record.steal).toFixed(1)} % of the CPU time.`
    : "",
].join(" ");
export const failures = record.rows.flatMap(({ row, errors }) =>
  errors.map((error) => `- A measurement of "${row}" failed: \`${error.split("\n")[0]}\``),
);
/** @param {string} label */
export const isCurrent = (label) => isRecorded(label) && isSame(setUpOf(label), run);
/** The README and the chart show one run. */
const headlines = HEADLINES.filter(({ line }) => isCurrent(line));
export const headlineCells = [
  ["Work", "Frond", "nats-server", "Ratio"],
  ...headlines
    .filter(({ line }) => README_LINES.has(line))
    .map(({ title, line: label }) => {
      const line = lineOf(label);
      return [title, median(line.frond, line.unit), median(line.other, line.unit), ratioOf(line)];
    }),
];
export const slowLinkCells = cells(SLOW_LINKS, median);
export const hubCells = cells(HUBS);
export const withAndWithoutCells = [
  ["Work", "With fronts", "Without"],
  ...WITH_AND_WITHOUT_FRONTS.filter(({ line }) => isRecorded(line)).map(
    ({ title, line, without }) => {
      const { frond, unit } = lineOf(line);
      return [
        titled(title, line),
        withRange(frond, unit),
        withRange(without ? lineOf(without).frond : null, unit),
      ];
    },
  ),
];
export const topicCells = Object.entries(TOPICS).map(([name, figures]) => ({
  name,
  cells: cells(figures),
}));
/** A line that compares two rows has no figure if they were recorded separately. */
const measuredLines = lines.filter(({ frond }) => frond !== null);

export const allCells = [
  ["Work", "Frond", "Peer", "Peer's figure", "Ratio", "Target"],
  ...measuredLines.map((line) => [
    titled(hasAllRounds(line) ? line.label : `${line.label} (fewer rounds)`, line.label),
    withRange(line.frond, line.unit),
    line.other ? (line.label.includes("against mosquitto") ? "mosquitto" : "nats-server") : "",
    withRange(line.other, line.unit),
    ratioOf(line),
    line.pass === false ? `${line.target}, **missed**` : line.target,
  ]),
];

/** A bar for each headline ratio. The scale is logarithmic, so 2x and 0.5x have the same length. */
export function chart() {
  const [middle, reach, top, step] = [530, 170, 40, 28];
  const shown = headlines.map(({ title, line }) => ({
    title: title.replaceAll("`", ""),
    line,
  }));
  const logs = shown.map(({ line }) => Math.log(Number(lineOf(line).ratio)));
  if (!logs.every(Number.isFinite)) throw new Error("a headline figure has no ratio");
  const scale = reach / Math.max(...logs.map(Math.abs));
  const bars = shown.map(({ title, line }, i) => {
    const [y, length] = [top + i * step, Math.round(Number(logs[i]) * scale)];
    const [fill, anchor, gap] = length >= 0 ? ["#2e7d32", "start", 6] : ["#b45309", "end", -6];
    return (
      `<text x="12" y="${y + 14}">${title}</text>` +
      `<rect x="${middle + Math.min(0, length)}" y="${y}" width="${Math.abs(length)}" height="18" fill="${fill}"/>` +
      `<text x="${middle + length + gap}" y="${y + 14}" text-anchor="${anchor}">${ratioOf(lineOf(line))}</text>`
    );
  });
  const height = top + headlines.length * step + 4;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="760" height="${height}" viewBox="0 0 760 ${height}" font-family="sans-serif" font-size="13">
<rect width="100%" height="100%" fill="#fff"/>
<text x="${middle - 10}" y="24" text-anchor="end" font-weight="bold">nats-server is better</text>
<text x="${middle + 10}" y="24" font-weight="bold">Frond is better</text>
${bars.join("\n")}
<path d="M${middle} 10V${height - 6}" stroke="#555"/>
</svg>
`;
}
