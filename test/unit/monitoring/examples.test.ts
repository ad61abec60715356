/** The alert rules and the Grafana dashboard use only metrics and labels that `/metrics` has. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { PROBLEMS } from "../../../src/fleet/contract/problems.ts";
import type { Server } from "../../../src/server/index.ts";
import { example, grafanaDashboard, startServers } from "../server/monitored-site.ts";
import { samplesOf } from "../../support/prometheus.ts";

/** Prometheus adds these labels to every series. */
const TARGET_LABELS = ["job", "instance"];
/** Only `frond fleet serve` has these metrics. `interop/fleet-office/alerts` fires their rules. */
const OF_FLEET_SERVE =
  /frond_fleet_(complete|problem|sensors)|frond_device_(problem|discarded_messages|silent|last_reading)/;
const SELECTOR = /\b((?:frond|gnatsd|jetstream)_\w+|up)\b(?:\{(.*?)\})?/g;

const captures = (text: string, pattern: RegExp) =>
  [...text.matchAll(pattern)].map(([, one]) => one ?? "");

/** Each query, and the labels that the texts beside it show. */
function queries(): { expr: string; shown: string[] }[] {
  const { templating, panels } = grafanaDashboard();
  const rules = example("alerts.yml")
    .split("- alert:")
    .slice(1)
    .filter((rule) => !OF_FLEET_SERVE.test(rule));
  return [
    ...rules.map((rule) => ({
      expr: captures(rule, /expr: (.*)/g).join(),
      shown: captures(rule, /\$labels\.(\w+)/g),
    })),
    ...panels
      .flatMap(({ targets }) => targets)
      .map(({ expr, legendFormat }) => ({ expr, shown: captures(legendFormat, /\{\{(\w+)\}\}/g) })),
    ...templating.list
      .filter(({ type }) => type === "query")
      .map(({ query }) => ({ expr: query, shown: captures(query, /, *(\w+)\)/g) })),
  ];
}

type Series = (metric: string) => readonly Record<string, string>[];

async function scrape(servers: readonly Server[]): Promise<Series> {
  const texts = servers.map(async (one) => (await fetch(`${one.monitoringUrl}/metrics`)).text());
  const all = (await Promise.all(texts)).map(samplesOf);
  return (metric) =>
    metric === "up" ? [{}] : all.flatMap((one) => one.named(metric).map(({ labels }) => labels));
}

function problemsOf(expr: string, shown: readonly string[], series: Series): string[] {
  const selectors = [...expr.matchAll(SELECTOR)];
  if (selectors.length === 0) return [`no metric in "${expr}"`];
  const grouped = captures(expr, /\bby \((.*?)\)/g).flatMap((list) => list.split(/, */));
  const problems = shown
    .filter((label) => grouped.length > 0 && !grouped.includes(label))
    .map((label) => `${expr} drops ${label}`);
  for (const [, metric = "", matchers = ""] of selectors) {
    const found = series(metric);
    if (found.length === 0) problems.push(`${metric} does not exist`);
    for (const label of [...shown, ...grouped, ...captures(matchers, /(\w+)[=!]/g)]) {
      if (!TARGET_LABELS.includes(label) && !found.some((labels) => label in labels))
        problems.push(`${metric} has no label ${label}`);
    }
    for (const [, label = "", value] of matchers.matchAll(/(\w+)!?="(.*?)"/g)) {
      if (!TARGET_LABELS.includes(label) && !found.some((labels) => labels[label] === value))
        problems.push(`${metric} has no ${label}="${value}"`);
    }
  }
  return problems;
}

test("the alerts name only problems that exist", () => {
  const codes = captures(example("alerts.yml"), /\bcode[=!]~?"(.*?)"/g).flatMap((one) =>
    one.split("|"),
  );
  assert.ok(codes.length > 0);
  for (const code of codes) assert.ok(Object.hasOwn(PROBLEMS, code), code);
});

test("every metric and label in examples/monitoring is in a real scrape", async (t) => {
  const servers = await startServers(t);
  const check = (series: Series) =>
    queries().flatMap(({ expr, shown }) => problemsOf(expr, shown, series));
  let series = await scrape(servers);
  // The RTT, the lag and the event loop's delay appear after their first measurement.
  for (let tries = 0; tries < 1000 && check(series).length > 0; tries++) {
    await sleep(20);
    series = await scrape(servers);
  }
  assert.deepEqual(check(series), []);
  assert.deepEqual(problemsOf('frond_link_up{nope="x"} or frond_nope', [], series), [
    "frond_link_up has no label nope",
    'frond_link_up has no nope="x"',
    "frond_nope does not exist",
  ]);
});
