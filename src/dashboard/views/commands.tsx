/** The requests of a fleet's device, on its own dashboard. */
import type { VNode } from "preact";
import type { CommandRow } from "../../monitoring/dashboard/views.ts";
import { useView } from "../api.ts";
import { Pair, State } from "../components/status.tsx";
import { type Column, TableCard, useTable } from "../components/table.tsx";
import { duration, NONE } from "../format.ts";

const COLUMNS: readonly Column<CommandRow>[] = [
  {
    title: "Request",
    look: "wide",
    cell: ({ id, subject }) => <Pair below={subject}>{id ? <b>{id}</b> : "Plain command"}</Pair>,
  },
  { title: "State", look: "wide", cell: (row) => <State level={row.level}>{row.status}</State> },
  {
    title: "Sent",
    look: "number",
    cell: ({ age }) => (age === null ? NONE : `${duration(age)} ago`),
  },
];

export function Commands(): VNode {
  const table = useTable("requests.");
  return (
    <TableCard
      title="Requests"
      note="Open and recently finished. Further requests may wait at the hub."
      state={table}
      live={useView("commands", table.query)}
      columns={COLUMNS}
      rowKey={(_, index) => index}
      rowClass={(row) => row.level}
      empty="This device holds no request, and has finished none since its start."
    />
  );
}
