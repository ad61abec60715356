/** The first view: what is broken, the main figures, the topology and a row for each link. */
import type { VNode } from "preact";
import type { LinksView, Status } from "../../monitoring/dashboard/views.ts";
import { useView } from "../api.ts";
import { Sparkline } from "../components/charts.tsx";
import { Icon, Pair, Rate, State } from "../components/status.tsx";
import { type Column, TableCard, useTable } from "../components/table.tsx";
import { Topology } from "../components/topology.tsx";
import {
  count,
  KIND_NAMES,
  linkHref,
  NONE,
  plural,
  rate,
  roundTrip,
  size,
  spoolBytes,
  spoolCount,
} from "../format.ts";
import { Commands } from "./commands.tsx";
import { HiddenServers } from "./servers.tsx";

type Row = LinksView["rows"][number];

const COLUMNS: readonly Column<Row>[] = [
  {
    title: "Link",
    look: "wide",
    cell: ({ key, name, kind, address, accountName }) => (
      <Pair
        below={[KIND_NAMES[kind], address !== name && address, accountName !== "$G" && accountName]
          .filter(Boolean)
          .join(" · ")}
      >
        <a href={linkHref(key)}>{name}</a>
      </Pair>
    ),
  },
  { title: "State", look: "wide", cell: (row) => <State level={row.level}>{row.status}</State> },
  { title: "RTT", look: "number", cell: (row) => roundTrip(row.rtt) },
  { title: "In", look: "number", cell: (row) => <Rate flow={row.rates} way="In" /> },
  { title: "Out", look: "number", cell: (row) => <Rate flow={row.rates} way="Out" /> },
  {
    title: "Spool",
    look: "number",
    cell: ({ spool }) =>
      spool ? <Pair below={spoolBytes(spool)}>{spoolCount(spool, "msg")}</Pair> : NONE,
  },
  { title: "Traffic", look: "extra", cell: (row) => <Sparkline values={row.trend} /> },
];

export function Overview(frame: { status: Status }): VNode {
  const table = useTable();
  const live = useView("overview", table.query);
  const { status, topology, links } = live.data ?? { ...frame, topology: null, links: null };
  return (
    <>
      <Problems status={status} />
      <Figures status={status} />
      <Topology data={topology} />
      {totalOf(status) > 0 && <HiddenServers status={status} />}
      <TableCard
        title="Links"
        note={
          status.spooled
            ? "A spool keeps outgoing messages until the other server has received them."
            : ""
        }
        state={table}
        live={{ ...live, data: links }}
        columns={COLUMNS}
        rowKey={(row) => row.key}
        rowClass={(row) => row.level}
        empty="This server has no remotes, leaf nodes, routes or gateways."
      />
      {status.fleetNames.length > 0 && <Commands />}
    </>
  );
}

const totalOf = ({ links }: Status): number => links.up + links.warning + links.down + links.off;

/** What a headline says about one spool or link, and about several. */
const PREDICATES = {
  losing: ["is losing messages", "are losing messages"],
  failing: ["cannot be written", "cannot be written"],
  full: ["is full", "are full"],
  down: ["is down", "are down"],
  warning: ["has a problem", "have a problem"],
} as const;

function headlineOf(status: Status): string {
  const { alarms, links } = status;
  const alarm = (["losing", "failing", "full"] as const).find((one) => alarms[one] > 0);
  const level = (["down", "warning"] as const).find((one) => links[one] > 0);
  const say = (key: keyof typeof PREDICATES, affected: number): string =>
    PREDICATES[key][affected === 1 ? 0 : 1];
  return [
    alarm && `${plural(alarms[alarm], "spool")} ${say(alarm, alarms[alarm])}`,
    level &&
      (!alarm || level === "down") &&
      `${count(links[level])} of ${plural(totalOf(status), "link")} ${say(level, links[level])}`,
  ]
    .filter(Boolean)
    .join(", and ");
}

function Problems({ status }: { status: Status }): VNode {
  const { links, alarms, problems, problemsElsewhere } = status;
  const level = links.down + alarms.losing > 0 ? "down" : "warning";
  const headline = headlineOf(status);
  const unlisted = links.down + links.warning - problems.length;
  return (
    <>
      {/* Only the headline is announced, because the countdowns change all the time. */}
      <p role="status" class="unseen">
        {headline || "No link is down"}
      </p>
      {problems.length + problemsElsewhere > 0 && (
        <section class={`banner ${level}`} aria-label="Problems">
          <Icon level={level} />
          <div>
            <h2>{headline || "Other servers have link problems"}</h2>
            {problems.map(({ key, name, status: text, spool }) => (
              <p key={key}>
                <a href={linkHref(key)}>{name}</a> — {text}.
                {spool !== null &&
                  spool.msgs > 0 &&
                  ` The spool keeps ${plural(spool.msgs, "message")} (${spoolBytes(spool)}) to send later.`}
              </p>
            ))}
            {unlisted > 0 && <p>The table of links lists {count(unlisted)} more.</p>}
            {problemsElsewhere > 0 && (
              <p>
                <a href="#/servers">{plural(problemsElsewhere, "link")} of other servers</a>{" "}
                {problemsElsewhere === 1 ? "has" : "have"} a problem.
              </p>
            )}
          </div>
        </section>
      )}
    </>
  );
}

function Figures({ status }: { status: Status }): VNode {
  const { links, rates, spooled } = status;
  const figures = [
    ["Links up", count(links.up + links.warning), `of ${count(totalOf(status))}`],
    ["Clients", count(status.clients), ""],
    [
      "Messages in",
      rates ? `${rate(rates.msgsIn)}/s` : NONE,
      rates ? `${size(rates.bytesIn)}/s` : "",
    ],
    [
      "Messages out",
      rates ? `${rate(rates.msgsOut)}/s` : NONE,
      rates ? `${size(rates.bytesOut)}/s` : "",
    ],
    ...(spooled
      ? [["Waiting in spools", count(spooled.msgs), `msgs, ${size(spooled.bytes)}`]]
      : []),
    ...(spooled?.lost ? [["Lost from spools", count(spooled.lost), "msgs"]] : []),
  ];
  return (
    <dl class="figures">
      {figures.map(([label, value, detail]) => (
        <div class="card" key={label}>
          <dt>{label}</dt>
          <dd>
            {value} <small>{detail}</small>
          </dd>
        </div>
      ))}
    </dl>
  );
}
