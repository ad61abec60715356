/** The accounts, with their use of each limit. */
import type { VNode } from "preact";
import type { AccountRow, Usage } from "../../monitoring/dashboard/views.ts";
import { useView } from "../api.ts";
import { Pair } from "../components/status.tsx";
import { type Column, TableCard, useTable } from "../components/table.tsx";
import { count, NONE, size } from "../format.ts";

const WARNING_SHARE = 0.8;

function Gauge({
  usage,
  format,
}: {
  usage: Usage | null;
  format: (value: number) => string;
}): VNode {
  if (usage === null) return <span class="muted">{NONE}</span>;
  const { used, limit } = usage;
  if (limit === null) return <Pair below="no limit">{format(used)}</Pair>;
  const share = used === 0 ? 0 : Math.min(1, used / limit);
  const level = share === 1 ? "down" : share >= WARNING_SHARE ? "warning" : "up";
  return (
    <span class={`gauge ${level}`}>
      {format(used)} <span class="muted">of {format(limit)}</span>
      <span class="bar">
        <span style={{ width: `${100 * share}%` }} />
      </span>
    </span>
  );
}

const COLUMNS: readonly Column<AccountRow>[] = [
  {
    title: "Account",
    look: "wide",
    cell: ({ id, name, isSystem }) => (
      <Pair below={isSystem ? "System account" : id === name ? "" : id}>
        <b>{name}</b>
      </Pair>
    ),
  },
  { title: "Connections", cell: (row) => <Gauge usage={row.connections} format={count} /> },
  { title: "Leaf nodes", cell: (row) => <Gauge usage={row.leaves} format={count} /> },
  {
    title: "Subscriptions",
    cell: ({ subscriptions, maxSubscriptions: max }) => (
      <Pair below={max === null ? "no limit" : `limit ${count(max)} per connection`}>
        {count(subscriptions)}
      </Pair>
    ),
  },
  {
    title: "Payload limit",
    cell: ({ maxPayload }) => (maxPayload === null ? NONE : size(maxPayload)),
  },
  { title: "Stream memory", cell: (row) => <Gauge usage={row.memory} format={size} /> },
  { title: "Stream files", cell: (row) => <Gauge usage={row.storage} format={size} /> },
];

export function Accounts(): VNode {
  const table = useTable();
  return (
    <TableCard
      title="Accounts"
      note="Closest to a limit first. Connections on other servers count too."
      state={table}
      live={useView("accounts", table.query)}
      columns={COLUMNS}
      rowKey={(row) => row.id}
      empty="This server has no accounts."
    />
  );
}
