/** `/metrics` in Prometheus's text format. Only local requests see the usage of single accounts. */
import { shownState } from "../store/account-row.ts";
import type { ApiDeps } from "./api-deps.ts";
import type { HttpAnswer } from "./http-server.ts";

export function metrics(
  deps: ApiDeps,
  counts: { readonly pushed: number; readonly refused: number },
  isLocal: boolean,
): HttpAnswer {
  const { registry, meter } = deps;
  const accounts = new Map<string, number>();
  const used: string[] = [];
  for (const row of registry.rows()) {
    const label = `plan=${quoted(row.plan)},state="${shownState(row)}"`;
    accounts.set(label, (accounts.get(label) ?? 0) + 1);
    if (!isLocal) continue;
    const { bytes, messages, connections, leafnodes } = meter.of(row.account);
    const of = `{account="${row.account}"}`;
    if (messages + connections + leafnodes === 0) continue;
    used.push(
      `frond_account_month_bytes${of} ${bytes}`,
      `frond_account_month_messages${of} ${messages}`,
      `frond_account_connections${of} ${connections}`,
      `frond_account_leafnodes${of} ${leafnodes}`,
    );
  }
  const lines = [
    "# TYPE frond_service_hub_up gauge",
    `frond_service_hub_up ${deps.hubIsUp() ? 1 : 0}`,
    "# TYPE frond_service_pushes_total counter",
    `frond_service_pushes_total{result="taken"} ${counts.pushed}`,
    `frond_service_pushes_total{result="refused"} ${counts.refused}`,
    "# TYPE frond_service_bound_reached_total counter",
    ...[...deps.limitsReached].map(
      ([bound, times]) => `frond_service_bound_reached_total{bound="${bound}"} ${times}`,
    ),
    "# TYPE frond_service_accounts gauge",
    ...[...accounts].map(([label, count]) => `frond_service_accounts{${label}} ${count}`),
    ...used.sort(),
  ];
  return { status: 200, type: "text/plain; version=0.0.4", body: `${lines.join("\n")}\n` };
}

const quoted = (text: string): string =>
  `"${text.replaceAll("\\", "\\\\").replaceAll('"', '\\"')}"`;
