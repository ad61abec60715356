/** Writes metrics in Prometheus's text format, version 0.0.4. */
import { printable } from "./redaction.ts";

export const PROMETHEUS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

export type MetricType = "counter" | "gauge" | "untyped";

/** The number of samples in one chunk of output. */
const SAMPLES_PER_CHUNK = 128;

/**
 * Formats a label set, such as `{account="A"}`. Control characters other than a line feed have no
 * escape in this format, so they appear as they do in the log.
 */
export function labelSet(labels: Readonly<Record<string, string | number>>): string {
  // Joining gives one flat string, which every sample with these labels then copies cheaply.
  const parts: string[] = [];
  for (const name in labels) {
    parts.push(parts.length === 0 ? "{" : ",", name, '="', escaped(String(labels[name])), '"');
  }
  if (parts.length > 0) parts.push("}");
  return parts.join("");
}

/**
 * Keeps the label sets of a list apart, because Prometheus drops or rejects a repeated series. The
 * second equal set gets the label `duplicate="2"`, and so on.
 */
export class DistinctLabels {
  readonly #counts = new Map<string, number>();

  /** `labels` comes from `labelSet`, and is not empty. */
  of(labels: string): string {
    const count = (this.#counts.get(labels) ?? 0) + 1;
    this.#counts.set(labels, count);
    return count === 1 ? labels : withLabel(labels, "duplicate", count);
  }
}

/** Adds a label to a label set that is not empty. */
export function withLabel(labels: string, name: string, value: string | number): string {
  return [labels.slice(0, -1), ",", name, '="', escaped(String(value)), '"}'].join("");
}

function escaped(value: string): string {
  if (!/[^ !#-[\]-~]/.test(value)) return value;
  const lines = value.split("\n").map((line) => printable(line).replace(/["\\]/g, "\\$&"));
  return lines.join("\\n");
}

export function isMetricName(name: string): boolean {
  return /^[a-zA-Z_]\w*$/.test(name);
}

/** The samples of one metric. */
export class Metric {
  readonly #name: string;
  readonly #header: string;
  readonly #labels: string[] = [];
  readonly #values: number[] = [];

  constructor(name: string, type: MetricType, help: string) {
    this.#name = name;
    this.#header = `${help === "" ? "" : `# HELP ${name} ${help}\n`}# TYPE ${name} ${type}\n`;
  }

  /** `labels` comes from `labelSet`. An unknown value (null) adds no sample. */
  add(labels: string, value: number | boolean | null): void {
    if (value === null) return;
    this.#labels.push(labels);
    this.#values.push(Number(value));
  }

  *chunks(): Generator<string> {
    for (let from = 0; from < this.#values.length; from += SAMPLES_PER_CHUNK) {
      const lines = this.#values
        .slice(from, from + SAMPLES_PER_CHUNK)
        .map((value, at) => `${this.#name}${this.#labels[from + at]} ${numberText(value)}\n`);
      yield `${from === 0 ? this.#header : ""}${lines.join("")}`;
    }
  }
}

function numberText(value: number): string {
  if (value === Infinity) return "+Inf";
  return value === -Infinity ? "-Inf" : String(value);
}

/** Collects samples in any order and groups them by metric, as the format requires. */
export class MetricsWriter {
  readonly #metrics = new Map<string, Metric>();

  /** Returns the metric of this name, which the first call declares. */
  metric(name: string, type: MetricType, help = ""): Metric {
    let metric = this.#metrics.get(name);
    if (metric === undefined) {
      metric = new Metric(name, type, help);
      this.#metrics.set(name, metric);
    }
    return metric;
  }

  /** The output in chunks that are each quick to produce. Metrics without samples are left out. */
  *chunks(): Generator<string> {
    for (const metric of this.#metrics.values()) yield* metric.chunks();
  }

  text(): string {
    return [...this.chunks()].join("");
  }
}
