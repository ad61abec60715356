/** The page of `frond fleet serve`: the devices of a fleet that lives in a hub's streams. */
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Paged } from "../../monitoring/dashboard/views.ts";
import type { StateCounts, StreamDeviceRow } from "../../fleet/contract/rows.ts";
import { type Live, useView } from "../api.ts";
import { Icon, Pair, State } from "../components/status.tsx";
import { type Column, TableCard, useTable } from "../components/table.tsx";
import { ThemeButton } from "../components/theme.tsx";
import { count, duration, NONE, plural, sentence, size } from "../format.ts";

type FleetView = Paged<StreamDeviceRow> & StateCounts & { readonly gaps: readonly string[] };

const COLUMNS: readonly Column<StreamDeviceRow>[] = [
  {
    title: "Device",
    look: "wide",
    sort: "name",
    cell: ({ name, version }) => (
      <Pair below={version === undefined ? "" : `Frond ${version}`}>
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
    title: "Last seen",
    look: "number",
    sort: "last-seen",
    cell: ({ state, silence }) =>
      state === "online" ? "now" : silence === null ? NONE : `${duration(silence)} ago`,
  },
  {
    title: "Waiting commands",
    look: "number",
    sort: "waiting",
    cell: ({ waiting, queued = 0 }) => (
      <Pair below={queued > 0 ? `${count(queued)} on the device` : ""}>
        {waiting === undefined ? NONE : count(waiting)}
      </Pair>
    ),
  },
  {
    title: "Backlog",
    look: "number",
    sort: "spool",
    cell: ({ backlog }) =>
      backlog === undefined ? (
        NONE
      ) : (
        <Pair
          below={
            backlog.msgs > 0
              ? `${size(backlog.bytes)}, ${duration(1000 * backlog.oldest_age)} old`
              : ""
          }
        >
          {plural(backlog.msgs, "msg")}
        </Pair>
      ),
  },
  {
    title: "Discarded",
    look: "number",
    sort: "discarded",
    cell: ({ discarded }) => (discarded === undefined ? NONE : count(discarded)),
  },
  {
    title: "Credentials",
    sort: "expires",
    cell: ({ expiresIn: left }) =>
      left === null ? NONE : left > 0 ? `${duration(left)} left` : "Expired",
  },
  { title: "Last link error", look: "extra", cell: ({ last_error }) => last_error ?? NONE },
];

export function FleetPage(): VNode {
  const table = useTable();
  // That process answers this view with rows of its own.
  const live = useView("devices", table.query) as unknown as Live<FleetView>;
  const { data, failure } = live;
  const counts = data && [
    `${count(data.online)} online`,
    `${count(data.offline)} offline`,
    data.unknown > 0 && `${count(data.unknown)} unknown`,
  ];
  const alerts =
    failure === null ? (data?.gaps ?? []) : [`the devices are unknown: ${failure.text}`];
  const alarm =
    failure === null ? (data?.offline ? `(${data.offline} offline) ` : "") : "(unknown) ";
  useEffect(() => void (document.title = `${alarm}Fleet · Frond`), [alarm]);
  return (
    <>
      <header>
        <div class="identity">
          <img src="icon.svg" alt="" width={36} height={36} />
          <div class="title">
            <h1>Fleet</h1>
          </div>
          <ThemeButton />
        </div>
        <nav aria-label="Views">
          <a href="#/" aria-current="page">
            Devices
          </a>
        </nav>
      </header>
      <main>
        <div role="alert">
          {alerts.map((text) => (
            <div key={text} class="banner down offline">
              <Icon level="down" />
              <p>{sentence(text)}</p>
            </div>
          ))}
        </div>
        <div class={failure ? "stack stale" : "stack"}>
          <TableCard
            title="Devices"
            note={counts?.filter(Boolean).join(", ") ?? ""}
            state={table}
            live={live}
            columns={COLUMNS}
            rowKey={(row) => row.name}
            rowClass={(row) => row.level}
            empty='The fleet has no devices. Add one with "frond fleet add NAME".'
          />
        </div>
      </main>
    </>
  );
}
