/** The streams, with the lag of their consumers, mirrors and sources. */
import type { VNode } from "preact";
import type { StreamRow } from "../../monitoring/dashboard/views.ts";
import { useView } from "../api.ts";
import { Pair, State } from "../components/status.tsx";
import { type Column, TableCard, useTable } from "../components/table.tsx";
import { count, messagesHref, NONE, size } from "../format.ts";

function Consumers({ consumers, consumerCount }: StreamRow): VNode {
  const unlisted = consumerCount - consumers.length;
  return (
    <>
      {consumerCount === 0 && NONE}
      {consumers.map(({ name, pending, unacknowledged, redelivered }) => (
        <Pair
          key={name}
          below={`${count(unacknowledged)} unacknowledged · ${count(redelivered)} redelivered`}
        >
          <b>{name}</b> {pending === 0 ? "is up to date" : `is ${count(pending)} behind`}
        </Pair>
      ))}
      {unlisted > 0 && <span class="muted">and {count(unlisted)} with less lag</span>}
    </>
  );
}

function Sources({ sources }: StreamRow): VNode {
  return (
    <>
      {sources.length === 0 && NONE}
      {sources.map(({ kind, origin, state, lag, error }, i) => (
        <State key={i} level={state === "active" ? "up" : "warning"}>
          <Pair below={error}>
            {kind === "mirror" ? "Mirror of" : "Source"} {origin}: {state}
            {lag !== null && `, ${count(lag)} behind`}
          </Pair>
        </State>
      ))}
    </>
  );
}

const COLUMNS: readonly Column<StreamRow>[] = [
  {
    title: "Stream",
    look: "wide",
    cell: ({ name, account, accountName, error }) => (
      <>
        <Pair below={accountName}>
          <a
            href={
              name.startsWith("KV_")
                ? messagesHref("bucket", name.slice(3), account)
                : messagesHref("stream", name, account)
            }
          >
            {name}
          </a>
        </Pair>
        {error && <State level="down">Writes fail: {error}</State>}
      </>
    ),
  },
  { title: "Messages", look: "number", cell: (row) => count(row.messages) },
  { title: "Size", look: "number", cell: (row) => size(row.bytes) },
  { title: "Consumers", look: "wide", cell: (row) => <Consumers {...row} /> },
  { title: "Mirror and sources", look: "wide", cell: (row) => <Sources {...row} /> },
];

export function Streams(): VNode {
  const table = useTable();
  const live = useView("streams", table.query);
  return (
    <TableCard
      title="Streams"
      state={table}
      live={live}
      columns={COLUMNS}
      rowKey={(row) => `${row.account} ${row.name}`}
      empty={
        live.data?.isEnabled ? "There are no streams yet." : "JetStream is off on this server."
      }
    />
  );
}
