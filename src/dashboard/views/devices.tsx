/** The leaf nodes that have logged in to this server, with the offline ones first. */
import type { VNode } from "preact";
import type { DeviceRow } from "../../monitoring/dashboard/views.ts";
import { useView } from "../api.ts";
import { Pair, State } from "../components/status.tsx";
import { type Column, TableCard, useTable } from "../components/table.tsx";
import { count, duration, NONE, plural, size } from "../format.ts";

const day = (at: number): string => new Date(at).toLocaleDateString("sv");

const COLUMNS: readonly Column<DeviceRow>[] = [
  {
    title: "Device",
    look: "wide",
    sort: "name",
    cell: ({ name, ip, version }) => (
      <Pair below={[ip, version && `NATS version ${version}`].filter(Boolean).join(" · ")}>
        <b>{name}</b>
      </Pair>
    ),
  },
  {
    title: "State",
    look: "wide",
    sort: "state",
    cell: ({ level, status }) => <State level={level}>{status}</State>,
  },
  {
    title: "Account",
    sort: "account",
    cell: (row) => <Pair below={row.login}>{row.accountName || row.account}</Pair>,
  },
  {
    title: "Last seen",
    look: "number",
    sort: "silence",
    cell: (row) => <Pair below={`first ${day(row.firstSeen)}`}>{duration(row.silence)} ago</Pair>,
  },
  { title: "Reconnects", look: "number", sort: "reconnects", cell: (row) => count(row.reconnects) },
  {
    title: "Traffic",
    look: "number",
    sort: "bytes",
    cell: (row) => <Pair below={`${size(row.outBytes)} out`}>{size(row.inBytes)} in</Pair>,
  },
  {
    title: "Spool",
    look: "number",
    sort: "spool",
    cell: ({ spool }) =>
      spool ? <Pair below={size(spool.bytes)}>{plural(spool.msgs, "msg")}</Pair> : NONE,
  },
  {
    title: "Credentials",
    sort: "expires",
    cell: ({ expiresIn: left }) =>
      left === null ? NONE : left > 0 ? `${duration(left)} left` : "Expired",
  },
];

export function Devices(): VNode {
  const table = useTable();
  const live = useView("devices", table.query);
  const { data } = live;
  const counts = data && [
    `${count(data.online)} online`,
    data.missingMembers.length > 0
      ? `offline unknown (missing cluster members: ${data.missingMembers.join(", ")})`
      : `${count(data.offline)} offline`,
    data.transient > 0 && `${plural(data.transient, "transient leaf node")} not listed`,
  ];
  return (
    <TableCard
      title="Devices"
      note={counts?.filter(Boolean).join(", ") ?? ""}
      state={table}
      live={live}
      columns={COLUMNS}
      rowKey={(row) => `${row.account} ${row.name}`}
      rowClass={(row) => row.level}
      empty="No leaf node with a name or a login has connected to this server."
    />
  );
}
