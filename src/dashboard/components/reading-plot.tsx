/** Draws a sensor's numbers over time. Unlike a link's samples, they are irregular and can be negative. */
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import type { ChartGaps, ReadingChart } from "../../fleet/contract/readings.ts";
import { dateText, NONE } from "../format.ts";
import { AXIS, COLOURS, useWidth } from "./charts.tsx";

const HEIGHT = 240;
const [MINUTE, DAY] = [60_000, 86_400_000];
/** The line breaks at a pause of this many median intervals, and at a gap. */
const GAP_INTERVALS = 5;
const FEW_POINTS = 60;
const MIN_BAND_WIDTH = 3;
const BAND_COLOUR = "rgb(217 119 6 / 28%)";
const DIGIT_WIDTH = 7;
const NUMBER = new Intl.NumberFormat("en", { maximumSignificantDigits: 12 });

export const numberText = (value: number): string =>
  value !== 0 && Math.abs(value) < 1e-6 ? value.toExponential(2) : NUMBER.format(value);

function withGaps({ times, values }: ReadingChart, bands: Bands): uPlot.AlignedData {
  const pauses = times.map((time, i) => time - (times[i - 1] ?? time));
  const median = pauses.toSorted((a, b) => a - b)[pauses.length >> 1] ?? 0;
  const isAfterGap = (i: number): boolean =>
    (pauses[i] ?? 0) > Math.max(MINUTE, GAP_INTERVALS * median) ||
    ((pauses[i] ?? 0) > 1 &&
      bands.some(({ from, to }) => (times[i - 1] ?? 0) <= from && to <= (times[i] ?? 0) + 1));
  return [
    times.flatMap((time, i) => (isAfterGap(i) ? [time - 1, time] : time)),
    values.flatMap((value, i) => (isAfterGap(i) ? [null, value] : value)),
  ];
}

/** It ends at the present, so that silence shows as empty space, but without a range leaves the readings half the width. */
function timeRange({ times, now, since }: ReadingChart): uPlot.Range.MinMax {
  if (since !== undefined) return [since, now + Math.round((now - since) / 100)];
  const [first, last] = [times[0] ?? now, times.at(-1) ?? now];
  const span = Math.max(MINUTE, last - first);
  // A fraction of a millisecond would move each tick to just before its full minute.
  const margin = Math.round(span / 50);
  return [last - span - margin, Math.max(last, Math.min(now, last + span)) + margin];
}

function valueRange(_: uPlot, min: number, max: number): uPlot.Range.MinMax {
  const isFlat = max - min <= 1e-9 * Math.abs(max);
  const margin = (isFlat ? Math.abs(max) : max - min) / 10 || 1;
  return [min - margin, max + margin];
}

/** The first tick of each day also has the date. */
function timeLabels(ticks: readonly number[], step: number): string[] {
  const days = ticks.map((at) =>
    new Date(at).toLocaleDateString([], { month: "short", day: "numeric" }),
  );
  if (step >= DAY) return days;
  const timeStyle = step < MINUTE ? "medium" : "short";
  return ticks.map((at, i) => {
    const time = new Date(at).toLocaleTimeString([], { timeStyle });
    return days[i] === days[i - 1] ? time : `${time}\n${days[i]}`;
  });
}

/** Each stretch of the line ends with a dot, so that a single reading is visible too. */
function dotted({ data: [, values = []] }: uPlot): number[] {
  const has = (i: number): boolean => typeof values[i] === "number";
  return [...values.keys()].filter((i) => has(i) && (values.length <= FEW_POINTS || !has(i + 1)));
}

type Bands = ChartGaps["gaps"];

/** Shades the periods in which the hub lacks readings. */
function drawBands(plot: uPlot, bands: Bands): void {
  const { left, top, width, height } = plot.bbox;
  const { ctx } = plot;
  ctx.save();
  ctx.fillStyle = BAND_COLOUR;
  for (const { from, to } of bands) {
    const start = Math.max(left, plot.valToPos(from, "x", true));
    const end = Math.min(left + width, plot.valToPos(to, "x", true));
    if (start <= end)
      ctx.fillRect(start, top, Math.max(end - start, MIN_BAND_WIDTH * devicePixelRatio), height);
  }
  ctx.restore();
}

function optionsOf(current: () => ReadingChart, bands: () => Bands, width: number): uPlot.Options {
  const [colour = ""] = COLOURS;
  const legend =
    (format: (value: number) => string): uPlot.Series.Value =>
    (plot, value: number | null, series, index) => {
      const shown = index === null ? plot.data[series]?.at(-1) : value;
      return typeof shown === "number" ? format(shown) : NONE;
    };
  return {
    width,
    height: HEIGHT,
    ms: 1,
    padding: [10, 32, 0, 0],
    hooks: { drawAxes: [(plot) => drawBands(plot, bands())] },
    cursor: { y: false, drag: { x: false } },
    scales: { x: { range: () => timeRange(current()) }, y: { range: valueRange } },
    axes: [
      {
        ...AXIS,
        size: 42,
        space: 85,
        values: (_, ticks, __, ___, step) => timeLabels(ticks, step),
      },
      {
        ...AXIS,
        values: (_, ticks) => ticks.map(numberText),
        size: (_, labels: string[] | null) =>
          12 + DIGIT_WIDTH * Math.max(3, ...(labels ?? []).map(({ length }) => length)),
      },
    ],
    series: [
      { value: legend(dateText) },
      {
        stroke: colour,
        width: 2,
        points: { show: false, filter: dotted, size: 7, fill: colour },
        value: legend(numberText),
      },
    ],
  };
}

interface PlotProps {
  readonly chart: ReadingChart;
  readonly bands: Bands;
  readonly label: string;
}

export function ReadingPlot({ chart, bands, label }: PlotProps): VNode {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const latest = useRef({ chart, bands });
  latest.current = { chart, bands };
  const width = useWidth(box);
  useEffect(() => {
    if (box.current === null || width === 0) return undefined;
    const options = optionsOf(
      () => latest.current.chart,
      () => latest.current.bands,
      width,
    );
    const made = (plot.current = new uPlot(options, withGaps(chart, bands), box.current));
    return () => made.destroy();
  }, [width]);
  useEffect(() => plot.current?.setData(withGaps(chart, bands)));
  return <div ref={box} role="img" aria-label={label} />;
}
