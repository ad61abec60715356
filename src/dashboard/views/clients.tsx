/** The connected clients, and the subscriptions of one of them. */
import type { VNode } from "preact";
import type { ClientRow, SubscriptionRow } from "../../monitoring/dashboard/views.ts";
import { adjust, useAddress } from "../address.ts";
import { useView } from "../api.ts";
import { Pair } from "../components/status.tsx";
import { type Column, Table, TableCard, useTable } from "../components/table.tsx";
import { count, duration, NONE, roundTrip, size } from "../format.ts";

const TYPE_NAMES: Readonly<Record<string, string>> = {
  nats: "NATS",
  websocket: "WebSocket",
  mqtt: "MQTT",
};

const nameOf = ({ name, cid }: ClientRow): string => name || `Client ${cid}`;

const COLUMNS: readonly Column<ClientRow>[] = [
  {
    title: "Client",
    look: "wide",
    sort: "name",
    cell: (row) => (
      <Pair below={`#${row.cid} · ${row.address}`}>
        <b>{nameOf(row)}</b>
      </Pair>
    ),
  },
  {
    title: "Protocol",
    sort: "type",
    cell: (row) => <Pair below={row.library}>{TYPE_NAMES[row.type] ?? row.type}</Pair>,
  },
  {
    title: "Account",
    sort: "accountName",
    cell: (row) => <Pair below={row.user}>{row.accountName}</Pair>,
  },
  { title: "Connected", look: "number", sort: "uptime", cell: (row) => duration(row.uptime) },
  { title: "RTT", look: "number", sort: "rtt", cell: (row) => roundTrip(row.rtt) },
  {
    title: "Published",
    look: "number",
    sort: "msgsIn",
    cell: (row) => <Pair below={size(row.bytesIn)}>{count(row.msgsIn)}</Pair>,
  },
  {
    title: "Received",
    look: "number",
    sort: "msgsOut",
    cell: (row) => <Pair below={size(row.bytesOut)}>{count(row.msgsOut)}</Pair>,
  },
  { title: "Pending", look: "number", sort: "pending", cell: (row) => size(row.pending) },
];

const SUBSCRIPTION_COLUMNS: readonly Column<SubscriptionRow>[] = [
  { title: "Subject", look: "wide", cell: (row) => <code>{row.subject}</code> },
  { title: "Queue group", cell: (row) => row.queue || NONE },
  { title: "Delivered", look: "number", cell: (row) => count(row.delivered) },
];

export function Clients(): VNode {
  const table = useTable();
  const open = Number(useAddress().setting("open"));
  const toggle: Column<ClientRow> = {
    title: "Subscriptions",
    look: "number",
    sort: "subscriptions",
    cell: (row) => (
      <button
        class="toggle"
        aria-expanded={open === row.cid}
        aria-label={`${count(row.subscriptions)} subscriptions of ${nameOf(row)}`}
        onClick={() => adjust({ open: open === row.cid ? "" : `${row.cid}`, "open.offset": "" })}
      >
        {count(row.subscriptions)}
      </button>
    ),
  };
  return (
    <TableCard
      title="Clients"
      state={table}
      live={useView("clients", table.query)}
      columns={[...COLUMNS, toggle]}
      rowKey={(row) => row.cid}
      expanded={({ cid }) => (cid === open ? <Subscriptions cid={cid} /> : null)}
      empty="No client is connected."
    />
  );
}

function Subscriptions({ cid }: { cid: number }): VNode {
  const table = useTable("open.");
  return (
    <Table
      title="Subscriptions"
      state={table}
      live={useView("subscriptions", { ...table.query, cid })}
      columns={SUBSCRIPTION_COLUMNS}
      rowKey={(_, index) => index}
      empty="This client has no subscriptions."
    />
  );
}
