/** `/metrics` in Prometheus's text format. Only local requests see the usage of single accounts. */
import { labelSet, MetricsWriter, PROMETHEUS_CONTENT_TYPE } from "../../core/bytes/prometheus.ts";
import { shownState } from "../store/account-row.ts";
import type { ApiDeps } from "./api-deps.ts";
import type { HttpAnswer } from "./http-server.ts";

export function metrics(
  deps: ApiDeps,
  counts: { readonly pushed: number; readonly refused: number },
  isLocal: boolean,
): HttpAnswer {
  const out = new MetricsWriter();
  out.metric("frond_service_hub_up", "gauge").add("", deps.hub.isUp);
  const pushes = out.metric("frond_service_pushes_total", "counter");
  pushes.add(labelSet({ result: "taken" }), counts.pushed);
  pushes.add(labelSet({ result: "refused" }), counts.refused);
  const reached = out.metric("frond_service_bound_reached_total", "counter");
  for (const [bound, times] of deps.limitsReached) reached.add(labelSet({ bound }), times);
  const accounts = out.metric("frond_service_accounts", "gauge");
  const accountCounts = new Map<string, number>();
  for (const row of deps.registry.rows()) {
    const labels = labelSet({ plan: row.plan, state: shownState(row) });
    accountCounts.set(labels, (accountCounts.get(labels) ?? 0) + 1);
    if (isLocal) addUsage(out, deps, row.account);
  }
  for (const [labels, count] of accountCounts) accounts.add(labels, count);
  return { status: 200, type: PROMETHEUS_CONTENT_TYPE, body: out.text() };
}

function addUsage(out: MetricsWriter, { meter }: ApiDeps, account: string): void {
  const { bytes, messages, connections, leafnodes } = meter.of(account);
  if (messages + connections + leafnodes === 0) return;
  const labels = labelSet({ account });
  out.metric("frond_account_month_bytes", "gauge").add(labels, bytes);
  out.metric("frond_account_month_messages", "gauge").add(labels, messages);
  out.metric("frond_account_connections", "gauge").add(labels, connections);
  out.metric("frond_account_leafnodes", "gauge").add(labels, leafnodes);
}
