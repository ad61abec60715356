/** Shows a state by shape, colour and words, so that no reader depends on colour alone. */
import type { ComponentChildren, VNode } from "preact";
import type { Flow, Level } from "../../monitoring/dashboard/views.ts";
import { NONE, rate, size } from "../format.ts";

const SHAPES: Readonly<Record<Level, string>> = {
  up: "M4.800 8.300l2.200 2.200 4.200-4.700",
  warning: "M8 4.300v4.400M8 11.400v.1",
  down: "M5.300 5.300l5.400 5.400M10.700 5.300l-5.400 5.400",
  off: "M5 8h6",
};

/** The space between a number and its unit, where a line must not break. */
const UNIT = /(\d) (?=(?:s|min|h|d)\b)/g;

export function Icon({ level }: { level: Level }): VNode {
  return (
    <svg class={`icon ${level}`} viewBox="0 0 16 16" aria-hidden="true">
      <circle cx="8" cy="8" r="8" />
      <path d={SHAPES[level]} />
    </svg>
  );
}

export function State({ level, children }: { level: Level; children: ComponentChildren }): VNode {
  return (
    <span class={`state ${level}`}>
      <Icon level={level} />
      <span>{typeof children === "string" ? children.replaceAll(UNIT, "$1\u00a0") : children}</span>
    </span>
  );
}

/** A value with a smaller second line. */
export function Pair({ children, below }: { children: ComponentChildren; below: string }): VNode {
  return (
    <span class="pair">
      {children}
      <small>{below}</small>
    </span>
  );
}

export function Rate({ flow, way }: { flow: Flow | null; way: "In" | "Out" }): VNode {
  if (flow === null) return <span class="muted">{NONE}</span>;
  return <Pair below={`${size(flow[`bytes${way}`])}/s`}>{rate(flow[`msgs${way}`])} msg/s</Pair>;
}
