/** Parses Prometheus's text format strictly: bad lines, split metrics and repeated series throw. */
import assert from "node:assert/strict";

type Labels = Record<string, string>;

const LABEL = String.raw`(\w+)="((?:[^"\\\p{Cc}]|\\[\\"n])*)"`;
const SAMPLE = new RegExp(String.raw`^(\w+)(\{${LABEL}(?:,${LABEL})*\})? (\S+)$`, "u");

interface Samples {
  readonly names: readonly string[];
  named(name: string): readonly { labels: Labels; value: number }[];
  /** The value of the first sample that has these labels. */
  value(name: string, some?: Labels): number | undefined;
}

export function samplesOf(text: string): Samples {
  const metrics = new Map<string, { labels: Labels; value: number }[]>();
  const series = new Set<string>();
  let current = "";
  for (const line of text.trimEnd().split("\n")) {
    if (line.startsWith("# HELP ")) continue;
    if (line.startsWith("# TYPE ")) {
      current = line.split(" ")[2] ?? "";
      assert.ok(!metrics.has(current), `${current} is declared twice`);
      metrics.set(current, []);
      continue;
    }
    const [, name, set = "", ...rest] = SAMPLE.exec(line) ?? assert.fail(`bad line: ${line}`);
    assert.equal(name, current);
    assert.ok(!series.has(name + set), `repeated series: ${line}`);
    series.add(name + set);
    const pairs = [...set.matchAll(new RegExp(LABEL, "gu"))];
    const labels = Object.fromEntries(pairs.map(([, key, v]) => [key, JSON.parse(`"${v}"`)]));
    const value = Number(rest.at(-1));
    assert.ok(!Number.isNaN(value), `bad value: ${line}`);
    metrics.get(current)?.push({ labels, value });
  }
  const named = (name: string) => metrics.get(name) ?? [];
  return {
    names: [...metrics.keys()],
    named,
    value: (name, some = {}) =>
      named(name).find(({ labels }) => Object.entries(some).every(([k, v]) => labels[k] === v))
        ?.value,
  };
}
