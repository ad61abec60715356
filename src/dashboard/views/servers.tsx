/** Every server that answers on the system account. */
import type { VNode } from "preact";
import type { ServerRow, Status } from "../../monitoring/dashboard/views.ts";
import { useView } from "../api.ts";
import { Pair, Rate, State } from "../components/status.tsx";
import { type Column, TableCard, useTable } from "../components/table.tsx";
import { count, plural, size } from "../format.ts";

const COLUMNS: readonly Column<ServerRow>[] = [
  {
    title: "Server",
    look: "wide",
    cell: ({ name, isSelf, cluster, version }) => (
      <Pair
        below={[isSelf && "This server", cluster !== name && cluster, `NATS ${version}`]
          .filter(Boolean)
          .join(" · ")}
      >
        <b>{name}</b>
      </Pair>
    ),
  },
  {
    title: "Links",
    look: "wide",
    cell: ({ links, problems }) =>
      problems.length === 0 ? (
        <State level="up">{plural(links, "link")}</State>
      ) : (
        problems.map(({ name, status }, i) => (
          <State key={i} level="down">
            {name} — {status}
          </State>
        ))
      ),
  },
  { title: "Clients", look: "number", cell: (row) => count(row.clients) },
  { title: "In", look: "number", cell: (row) => <Rate flow={row.rates} way="In" /> },
  { title: "Out", look: "number", cell: (row) => <Rate flow={row.rates} way="Out" /> },
  { title: "Memory", look: "number", cell: (row) => size(row.memory) },
];

export function HiddenServers({ status }: { status: Status }): VNode | null {
  if (!status.hidesOthers) return null;
  return (
    <p class="muted">
      Other servers are hidden under this host name. Use HTTPS or an IP address, or configure{" "}
      <code>{`ui { hosts: ["${location.hostname}"] }`}</code>.
    </p>
  );
}

export function Servers({ status }: { status: Status }): VNode {
  const table = useTable();
  return (
    <>
      <HiddenServers status={status} />
      <TableCard
        title="Servers"
        note="All servers that answer on the system account"
        state={table}
        live={useView("servers", table.query)}
        columns={COLUMNS}
        rowKey={(row) => row.id}
        empty="No server has answered."
      />
    </>
  );
}
