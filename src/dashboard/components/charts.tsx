/** Time series: a chart with axes, and a sparkline for table rows. */
import type { RefObject, VNode } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import type { Series } from "../../monitoring/dashboard/views.ts";
import { clockTime, NONE, size } from "../format.ts";

const HEIGHT = 170;
/** Both are legible on light and on dark. */
export const COLOURS = ["#2f86eb", "#d9822b"];
const GRID = { stroke: "#8884", width: 1 };
export const AXIS = {
  stroke: (plot: uPlot): string => getComputedStyle(plot.root).color,
  font: "11px system-ui, sans-serif",
  grid: GRID,
  ticks: { show: false },
};
const BINARY_STEPS = Array.from({ length: 50 }, (_, power) => 2 ** power);
const MIN_SPAN_SECONDS = 60;

/** The width of an element, kept current. */
export function useWidth(element: RefObject<HTMLElement | null>): number {
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry?.contentRect.width ?? 0));
    if (element.current !== null) observer.observe(element.current);
    return () => observer.disconnect();
  }, [element]);
  return width;
}

interface ChartProps {
  readonly title: string;
  readonly times: readonly number[];
  readonly lines: Readonly<Record<string, Series>>;
  readonly format: (value: number) => string;
}

function optionsOf({ lines, format }: ChartProps, width: number): uPlot.Options {
  return {
    width,
    height: HEIGHT,
    cursor: { y: false, drag: { x: false } },
    scales: {
      x: { range: (_, from, to) => [Math.min(from, to - MIN_SPAN_SECONDS), to] },
      y: { range: (_, __, max) => [0, max > 0 ? max * 1.15 : 1] },
    },
    axes: [
      {
        ...AXIS,
        size: 26,
        space: 80,
        values: (_, ticks) => ticks.map((at) => clockTime(at * 1000)),
      },
      {
        ...AXIS,
        ...(format === size && { incrs: BINARY_STEPS }),
        size: 64,
        values: (_, ticks) => ticks.map((tick) => (tick === 0 ? "0" : format(tick))),
      },
    ],
    series: [
      { value: (_, at: number | null) => (at === null ? "now" : clockTime(at * 1000)) },
      ...Object.keys(lines).map((label, i): uPlot.Series => ({
        label,
        stroke: COLOURS[i] ?? "",
        fill: `${COLOURS[i]}1c`,
        width: 2,
        points: { show: false },
        value: (plot, value: number | null, series, index: number | null) => {
          const shown = index === null ? plot.data[series]?.at(-1) : value;
          return typeof shown === "number" ? format(shown) : NONE;
        },
      })),
    ],
  };
}

export function Chart(props: ChartProps): VNode {
  const { title, times, lines, format } = props;
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const width = useWidth(box);
  useEffect(() => {
    if (box.current === null || width === 0) return undefined;
    const made = (plot.current = new uPlot(optionsOf(props, width), [[]], box.current));
    return () => made.destroy();
  }, [width]);
  useEffect(() => {
    const columns = Object.values(lines).map((line) => [...line]);
    plot.current?.setData([times.map((at) => at / 1000), ...columns]);
  });
  const summary = Object.entries(lines).map(([label, line]) => {
    const known = line.filter((value) => value !== null);
    const last = known.at(-1);
    if (last === undefined) return `${label}: no data`;
    return `${label}: last ${format(last)}, highest ${format(Math.max(...known))}`;
  });
  return (
    <section class="card chart">
      <h3>{title}</h3>
      <div ref={box} role="img" aria-label={summary.join(". ")} />
    </section>
  );
}

export function Sparkline({ values }: { values: Series }): VNode {
  const max = Math.max(1, ...values.map((value) => value ?? 0));
  const step = 100 / Math.max(1, values.length - 1);
  const path = values.map((value, i) => {
    if (value === null) return "";
    const command = (values[i - 1] ?? null) === null ? "M" : "L";
    return `${command}${(i * step).toFixed(1)} ${(26 - (23 * value) / max).toFixed(1)}`;
  });
  return (
    <svg class="sparkline" viewBox="0 0 100 28" aria-hidden="true">
      <path class="baseline" d="M0 26.500H100" />
      <path d={path.join("")} />
    </svg>
  );
}
