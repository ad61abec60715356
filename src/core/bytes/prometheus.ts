/** Writes metrics in Prometheus's text format, version 0.0.4. */
import { printable } from "./redaction.ts";

export const PROMETHEUS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

export type MetricType = "counter" | "gauge" | "untyped";

/** The number of samples in one chunk of output. */
const SAMPLES_PER_CHUNK = 128;
const NEEDS_ESCAPE = /[^ !#-[\]-~]/;

/**
 * Formats a label set, such as `{account="A"}`. Control characters other than a line feed have no
 * escape in this format, so they appear as they do in the log. `base` is a label set to extend.
 */
export function labelSet(labels: Readonly<Record<string, string | number>>, base = ""): string {
  let text = base.slice(0, -1);
  for (const name in labels)
    text += `${text === "" ? "{" : ","}${name}="${escaped(String(labels[name]))}"`;
  // Joining gives one flat string, which every sample with these labels then copies cheaply.
  return text === "" ? "" : [text, "}"].join("");
}

/**
 * Keeps the label sets of a list apart, because Prometheus drops or rejects a repeated series. The
 * second equal set gets the label `duplicate="2"`, and so on.
 */
export class DistinctLabels {
  readonly #counts = new Map<string, number>();

  /** `labels` comes from `labelSet`. */
  of(labels: string): string {
    const count = (this.#counts.get(labels) ?? 0) + 1;
    this.#counts.set(labels, count);
    return count === 1 ? labels : labelSet({ duplicate: count }, labels);
  }
}

function escaped(value: string): string {
  if (!NEEDS_ESCAPE.test(value)) return value;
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
    // Joining the parts builds no string per line.
    const parts = [this.#header];
    for (let from = 0; from < this.#values.length; from += SAMPLES_PER_CHUNK) {
      const end = Math.min(this.#values.length, from + SAMPLES_PER_CHUNK);
      let at = 1;
      for (let i = from; i < end; i++) {
        parts[at++] = this.#name;
        parts[at++] = this.#labels[i] ?? "";
        parts[at++] = " ";
        parts[at++] = numberText(this.#values[i] ?? NaN);
        parts[at++] = "\n";
      }
      parts.length = at;
      yield parts.join("");
      parts[0] = "";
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
