/** The pages of `frond fleet serve`: the devices of a fleet that lives in a hub's streams. */
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Paged } from "../../monitoring/dashboard/views.ts";
import {
  retentionText,
  type StateCounts,
  type StreamDeviceRow,
  type StreamFleet,
} from "../../fleet/contract/rows.ts";
import { useAddress } from "../address.ts";
import { usePolled } from "../api.ts";
import { Pair, State } from "../components/status.tsx";
import { type Column, TableCard, useTable } from "../components/table.tsx";
import { ThemeButton } from "../components/theme.tsx";
import { count, dateText, duration, NONE, plural, size } from "../format.ts";
import { Readings } from "./fleet-readings.tsx";
import { Alerts, linkTo, Requests, Results } from "./fleet-requests.tsx";

type FleetView = Paged<StreamDeviceRow> &
  StateCounts &
  Pick<StreamFleet, "gaps" | "problems" | "retention"> & {
    /** They are part of `offline`. */
    readonly neverSeen: number;
  };

const HAS_READINGS = document.body.hasAttribute("data-readings");

const LAST_READING: Column<StreamDeviceRow> = {
  title: "Last reading",
  look: "number",
  cell: ({ last_reading_age: age, silent_sensors: silent = 0 }) => (
    <Pair below={silent > 0 ? plural(silent, "silent sensor") : ""}>
      {age === undefined ? NONE : age === null ? "none" : `${duration(1000 * age)} ago`}
    </Pair>
  ),
};

const COLUMNS: readonly Column<StreamDeviceRow>[] = [
  {
    title: "Device",
    look: "wide",
    sort: "name",
    cell: ({ name, version, config, hub_url = "" }) => (
      <Pair below={hub_url}>
        {linkTo("device", name)}
        <small>
          {[version && `Frond ${version}`, config !== undefined && `config ${config}`]
            .filter(Boolean)
            .join(" · ")}
        </small>
      </Pair>
    ),
  },
  {
    title: "State",
    look: "wide",
    sort: "state",
    cell: ({ level, status, problems, unclean_stops = 0 }) => (
      <Pair below={[...new Set(problems.map(({ remedy }) => remedy))].join(". ")}>
        <State level={level}>{status}</State>
        {unclean_stops > 0 && <small>{plural(unclean_stops, "unclean stop")}</small>}
      </Pair>
    ),
  },
  {
    title: "Last seen",
    look: "number",
    sort: "last-seen",
    cell: ({ state, silence }) =>
      state === "online" ? "now" : silence === null ? NONE : `${duration(silence)} ago`,
  },
  ...(HAS_READINGS ? [LAST_READING] : []),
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
    cell: ({ backlog, statusAge }) =>
      backlog === undefined ? (
        NONE
      ) : (
        <Pair below={statusAge === null ? "" : `as of ${duration(statusAge)} ago`}>
          {plural(backlog.msgs, "msg")}
          {backlog.msgs > 0 && (
            <small>{`${size(backlog.bytes)}, ${duration(1000 * backlog.oldest_age)} old`}</small>
          )}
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
  {
    title: "Last link error",
    look: "extra",
    cell: ({ last_error = NONE, last_error_time: time }) => (
      <Pair below={time === undefined ? "" : dateText(time)}>{last_error}</Pair>
    ),
  },
];

function Devices(): VNode {
  const table = useTable();
  const live = usePolled<FleetView>("devices", table.query);
  const { data, failure } = live;
  const offline = data === null ? 0 : data.offline - data.neverSeen;
  const counts = data && [
    `${count(data.online)} online`,
    `${count(offline)} offline`,
    data.unknown > 0 && `${count(data.unknown)} unknown`,
    data.neverSeen > 0 && `${count(data.neverSeen)} never seen`,
    data.retention && retentionText(data.retention),
  ];
  const alerts =
    failure === null ? (data?.gaps ?? []) : [`the devices are unknown: ${failure.text}`];
  const alarm = failure === null ? (offline > 0 ? `(${offline} offline) ` : "") : "(unknown) ";
  useEffect(() => {
    document.title = `${alarm}Fleet · Frond`;
    return () => void (document.title = "Fleet · Frond");
  }, [alarm]);
  return (
    <>
      <Alerts failures={alerts} problems={data?.problems} />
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
    </>
  );
}

const FACTS: readonly Column<StreamDeviceRow>[] = [
  { title: "State", cell: ({ level, status }) => <State level={level}>{status}</State> },
  ...COLUMNS.filter(({ look }) => look !== "wide"),
  { title: "Version", cell: ({ version = NONE }) => version },
  { title: "Store", cell: ({ store_id = NONE }) => store_id },
  { title: "Hub address", cell: ({ hub_url = NONE }) => hub_url },
  {
    title: "Configuration",
    cell: ({ config }) => (config === undefined ? NONE : `Serial ${config}`),
  },
  {
    title: "Unclean stops",
    cell: ({ unclean_stops: stops }) => (stops === undefined ? NONE : count(stops)),
  },
];

function Device({ name }: { name: string }): VNode {
  const { data, failure } = usePolled<StreamDeviceRow>("device", { name });
  return (
    <>
      <Alerts failures={failure ? [failure.text] : []} problems={data?.problems} />
      <div class="stack">
        {data && (
          <section class={failure ? "card stale" : "card"} aria-label="Device">
            <div class="card-head">
              <h2>{data.name}</h2>
              {data.statusAge !== null && (
                <p class="muted">
                  The device reported its figures {duration(data.statusAge)} ago, on{" "}
                  {dateText(data.status_time)}
                </p>
              )}
            </div>
            <dl class="facts">
              {FACTS.map(({ title, cell }) => (
                <div key={title}>
                  <dt>{title}</dt>
                  <dd>{cell(data)}</dd>
                </div>
              ))}
            </dl>
          </section>
        )}
        {data && HAS_READINGS && <Readings name={name} />}
        <Results of={{ name }} />
      </div>
    </>
  );
}

function viewOf(tab: string, key: string): VNode {
  if (tab === "device") return <Device name={key} />;
  if (tab === "request") return <Results of={{ id: key }} />;
  return tab === "requests" ? <Requests /> : <Devices />;
}

export function FleetPage(): VNode {
  useEffect(() => void (document.title = "Fleet · Frond"), []);
  const [tab = "", key = ""] = useAddress().path;
  const isRequests = tab.startsWith("request");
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
          <a href="#/" aria-current={isRequests ? undefined : "page"}>
            Devices
          </a>
          <a href="#/requests" aria-current={isRequests ? "page" : undefined}>
            Requests
          </a>
        </nav>
      </header>
      <main key={`${tab} ${key}`} class="fleet">
        {viewOf(tab, key)}
      </main>
    </>
  );
}
