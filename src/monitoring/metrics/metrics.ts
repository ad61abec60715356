/** `/metrics` reports the server in Prometheus's text format. */
import type { Task } from "../../core/index.ts";
import type { Query } from "../query.ts";
import type { MonitorState } from "../state.ts";
import { leafLinks } from "../traffic.ts";
import { jetStreamMetrics } from "./exporter-jetstream.ts";
import {
  accountMetrics,
  connectionMetrics,
  gatewayMetrics,
  leafMetrics,
  serverMetrics,
} from "./exporter.ts";
import { deviceMetrics, linkMetrics, processMetrics, sourcingMetrics } from "./frond.ts";
import { Scrape } from "./scrape.ts";

/** Collects all samples, and returns the text in chunks. */
export function* metrics(state: MonitorState, query: Query): Task<Iterable<string>> {
  const scrape = new Scrape(state, query);
  const leaves = yield* leafLinks(state.engine);
  const parts = [
    serverMetrics(scrape),
    connectionMetrics(scrape),
    leafMetrics(scrape, leaves),
    gatewayMetrics(scrape),
    accountMetrics(scrape),
    jetStreamMetrics(scrape),
    linkMetrics(scrape, leaves),
    deviceMetrics(scrape),
    sourcingMetrics(scrape),
    processMetrics(scrape),
  ];
  for (const part of parts) {
    yield* part;
    yield;
  }
  return scrape.out.chunks();
}
