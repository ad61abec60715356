/** The recent events of links, clients and the server. */
import type { VNode } from "preact";
import type { EventRow } from "../../monitoring/dashboard/views.ts";
import { useView } from "../api.ts";
import { State } from "../components/status.tsx";
import { type Column, TableCard, useTable } from "../components/table.tsx";
import { clockTime, count } from "../format.ts";

const COLUMNS: readonly Column<EventRow>[] = [
  {
    title: "Time",
    look: "narrow",
    cell: ({ at }) => <time title={new Date(at).toString()}>{clockTime(at)}</time>,
  },
  { title: "Topic", look: "narrow", cell: (row) => row.topic },
  {
    title: "Event",
    look: "wide",
    cell: (row) => (
      <State level={row.level}>
        {row.text} {row.count > 1 && <span class="count">{count(row.count)} times</span>}
      </State>
    ),
  },
];

export function Events(): VNode {
  const table = useTable();
  return (
    <TableCard
      title="Events"
      note="Newest first"
      state={table}
      live={useView("events", table.query)}
      columns={COLUMNS}
      rowKey={(row) => row.id}
      empty="Nothing has happened since the recording began."
    />
  );
}
